import { CompactVerdict } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { ProgressLine } from '../../src/cli/backup/progress.js';
import { describeResult, failureOf } from '../../src/cli/compact/report.js';

const done = { nodeId: 'n1', verdict: CompactVerdict.DONE, bytesBefore: 2048n, bytesAfter: 0n, code: '', reason: '' };
const held = { ...done, nodeId: 'n2', verdict: CompactVerdict.INCOMPLETE, reason: 'Held.' };
const down = {
  ...done,
  nodeId: 'n3',
  verdict: CompactVerdict.FAILED,
  bytesBefore: 0n,
  code: 'UNAVAILABLE',
  reason: 'Down.',
};

test('describes each verdict', () => {
  expect([done, held, down].map(describeResult)).toEqual([
    'OK n1: tables 2.0 KiB before, 0 B after',
    'INCOMPLETE n2: tables 2.0 KiB before, 0 B after. Held.',
    'FAILED n3: Down.',
  ]);
});

test('the exit code is 0 only if all are done, and a failure outranks an incomplete node', () => {
  expect(failureOf([done])).toBeUndefined();
  expect(failureOf([done, held])).toMatchObject({ exitCode: 7, code: 'INCOMPLETE' });
  expect(failureOf([done, held, down])).toMatchObject({ exitCode: 1, message: 'Could not compact n3. Down.' });
});

test('only a terminal gets a progress bar', () => {
  const bar = (isTTY) => new ProgressLine({ isTTY, write: () => {} }, undefined, {}).bar(0.25);
  expect([bar(true), bar(false)]).toEqual(['[##--------] ', '']);
});
