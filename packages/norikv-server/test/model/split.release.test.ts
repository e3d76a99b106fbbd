// Checks split.pml with Spin: the parts of the rule hold together, and none of them can be removed.
import { describe, test } from 'vitest';
import { expectNoViolation, expectViolation, faultsOf, lacksSpin } from '../../../../test/support/spin.js';

const MODEL = new URL('./split.pml', import.meta.url);
const FAULTS = [...(await faultsOf(MODEL))];

describe.skipIf(lacksSpin())('Spin', () => {
  test('finds no violation with two replicas, two attempts and two crashes', () => expectNoViolation(MODEL, []));

  test('finds none with three replicas, one attempt and one crash', () =>
    expectNoViolation(MODEL, ['REPLICAS=3', 'ATTEMPTS_MAX=1', 'CRASHES_MAX=1']));

  test.each(FAULTS)('finds one with %s', (fault) => expectViolation(MODEL, [`FAULT=${fault}`]));

  test.each(['SPLIT_AFTER_ABORT', 'SPLIT_AFTER_CRASH_IN_EXCHANGE'])('reaches %s', (state) =>
    expectViolation(MODEL, [`REACH=${state}`]),
  );
});
