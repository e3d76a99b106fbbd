// Checks lease.pml with Spin: the lease rules hold together, and none of them can be removed.
import { describe, expect, test } from 'vitest';
import { expectNoViolation, expectViolation, faultsOf, lacksSpin } from '../../../../test/support/spin.js';

const MODEL = new URL('./lease.pml', import.meta.url);

/** The larger clusters leave out transfers and restarts, which would multiply their states. */
const SMALLER = ['TERM_MAX=2', 'TRANSFERS_MAX=0', 'RESTARTS_MAX=0'];
const CLUSTERS = {
  'three replicas': [],
  'five replicas': ['REPLICAS=5', ...SMALLER],
  'a joint configuration': ['REPLICAS=4', 'JOINT', 'ROUNDS_MAX=1', 'LEASE_MAX=1', ...SMALLER],
};

const FAULTS = [
  ['LEASE_FROM_ACKNOWLEDGEMENT', 'three replicas'],
  ['LEASE_END_FALLS', 'three replicas'],
  ['LEASE_END_FALLS', 'five replicas'],
  ['PROMISE_IGNORES_DRIFT', 'three replicas'],
  ['LAST_PROMISE_WINS', 'three replicas'],
  ['OWN_VOTE_IS_FREE', 'three replicas'],
  ['RESTART_FORGETS_PROMISES', 'three replicas'],
  ['LEASE_DURING_TRANSFER', 'three replicas'],
  ['ABORTED_TRANSFER_CONSENTS', 'three replicas'],
  ['LEASE_FROM_ROUND_BEFORE_ABORT', 'three replicas'],
  ['NO_CHECK_IN_CURRENT_TERM', 'three replicas'],
  ['HINT_ENDS_PROMISE', 'three replicas'],
  ['LEADER_CLOCKS_STOP', 'three replicas'],
  ['ABDICATION_KEEPS_LEASE', 'three replicas'],
  ['LEASE_RENEWED_AFTER_ABDICATION', 'three replicas'],
  ['APPEND_ASKS_FOR_NO_PROMISE', 'a joint configuration'],
];

const REACHABLE = [
  ['REPLACED_LEADER', 'three replicas'],
  ['REPLACED_LEADER', 'five replicas'],
  ['REPLACED_LEADER', 'a joint configuration'],
  ['REPLACED_AFTER_ABDICATION', 'three replicas'],
  ['LEASE_AFTER_ABORT', 'three replicas'],
  ['LEASE_AFTER_CHANGE', 'a joint configuration'],
];

test('every fault of the model is checked', async () => {
  expect(await faultsOf(MODEL)).toEqual(new Set(FAULTS.map(([name]) => name)));
});

describe.skipIf(lacksSpin())('Spin', () => {
  test.each(Object.keys(CLUSTERS))('finds no replaced leader with a lease in %s', (cluster) =>
    expectNoViolation(MODEL, CLUSTERS[cluster]),
  );

  test.each(FAULTS)('finds one with %s in %s', (fault, cluster) =>
    expectViolation(MODEL, [...CLUSTERS[cluster], `FAULT=${fault}`]),
  );

  test.each(REACHABLE)('reaches %s in %s', (state, cluster) =>
    expectViolation(MODEL, [...CLUSTERS[cluster], `REACH=${state}`]),
  );
});
