import { expect, test } from 'vitest';
import { PartMerge } from '../../../src/core/watch/part-merge.js';

const PART = { group: 1, prepareIndex: 40, home: 2, decisionIndex: 90 };
const COPY = { part: { ...PART, isCopy: true } };
const RESOLVED = { part: { ...PART, isCopy: false } };
const mergeAt = (...indexes: number[]): PartMerge => new PartMerge(indexes.map((index) => ({ term: 1, index })));

test('a decision waits until the prepare itself is passed, which may have an expiry of its keys (rule 32)', () => {
  expect([39, 40].map((index) => mergeAt(index, 0).mustWait([COPY]))).toEqual([true, false]);
});

test('a part is delivered at its decision only if that and its prepare are both after the starts (rule 32)', () => {
  const places = [mergeAt(39, 89), mergeAt(40, 89), mergeAt(39, 90)].map((merge) =>
    [COPY, RESOLVED].filter((change) => merge.delivers(change)),
  );
  expect(places).toEqual([[COPY], [RESOLVED], [RESOLVED]]);
});

test('a stream that is always a little behind its window keeps reaching earlier progress', () => {
  const positions = [{ term: 1, index: 0 }];
  const merge = new PartMerge(positions);
  const reached = [10, 20, 30, 40].map((index) => {
    positions[0] = { term: 1, index: index - 5 };
    return merge.reached(0, { index, asOfMs: index, areExpiriesLate: false })?.index;
  });
  expect(reached).toEqual([undefined, 10, 20, 30]);
});
