// The health checks of transactions. Every user can read their messages, so they name no key.
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { Contention } from '../../ports/contention.js';
import type { LockInDoubt } from '../../ports/txn-calls.js';
import type { Condition } from './condition.js';
import type { HealthInput } from './health-input.js';

/** Longer than an election of the home, and the inquiry that follows it. */
const STUCK_MS = SLOW_FAILOVER_MS;

const keysLocked = ({ group, home, ageMs }: LockInDoubt): Condition => ({
  code: 'KEYS_LOCKED',
  subject: String(home),
  isCritical: true,
  message:
    `A transaction has locked keys of Raft group ${group} for ${Math.floor(ageMs / 1000)} s, and waits for ` +
    `Raft group ${home}. Reads and writes of those keys time out.`,
  advice:
    `Restore the quorum of Raft group ${home}, and check that this node reaches its leader and accepts writes. ` +
    'The keys then unlock by themselves.',
});

const keyContended = ({ group, waiters, waitMs }: Contention): Condition => ({
  code: 'KEY_CONTENDED',
  subject: String(group),
  isCritical: false,
  message:
    `${waiters} requests are waiting for one key of Raft group ${group}, the oldest for ${waitMs} ms. ` +
    'Transactions that write it run one at a time.',
  advice:
    'An admin can see the key with `norikv top --keys`, or at /meta/contention. ' +
    'Split the key, update it with increment, or give the keys of those transactions a common hash tag.',
});

export const txnConditions = ({
  lockInDoubt,
  contention = [],
}: Pick<HealthInput, 'lockInDoubt' | 'contention'>): Condition[] => [
  ...(lockInDoubt !== undefined && lockInDoubt.inDoubtMs >= STUCK_MS ? [keysLocked(lockInDoubt)] : []),
  ...contention.map(keyContended),
];
