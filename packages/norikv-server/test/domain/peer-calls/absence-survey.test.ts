import fc from 'fast-check';
import { seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { decodeAbsenceSurvey, encodeAbsenceSurvey } from '../../../src/domain/peer-calls/absence-survey.js';

const seed = seedFromEnv();

test('a survey has the documented bytes', () => {
  const survey = { absentMs: 300, confirmed: [1, 130].map(asGroupId), blank: [asGroupId(7)] };
  expect([...encodeAbsenceSurvey(survey)]).toEqual([0xac, 0x02, 2, 1, 0x82, 0x01, 1, 7]);
});

test('a survey survives encoding, and is rejected if it is truncated', async () => {
  const groups = fc.array(fc.integer({ min: 1, max: 1024 }).map(asGroupId));
  const property = fc.property(fc.record({ absentMs: fc.nat(), confirmed: groups, blank: groups }), (survey) => {
    const bytes = encodeAbsenceSurvey(survey);
    expect(decodeAbsenceSurvey(bytes)).toEqual(survey);
    for (const length of bytes.keys()) expect(() => decodeAbsenceSurvey(bytes.subarray(0, length))).toThrow(RangeError);
  });
  await fc.assert(property, { seed });
});
