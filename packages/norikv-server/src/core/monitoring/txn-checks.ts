// The health check of transactions over several Raft groups.
import type { Condition } from './condition.js';
import type { HealthInput } from './health-input.js';

/** Longer than an election of the home, and the inquiry that follows it. */
const STUCK_MS = 5_000;

export const txnConditions = ({ oldestLock }: Pick<HealthInput, 'oldestLock'>): Condition[] => {
  if (oldestLock === undefined || oldestLock.ageMs < STUCK_MS) return [];
  const { group, home, ageMs } = oldestLock;
  return [
    {
      code: 'KEYS_LOCKED',
      subject: String(home),
      isCritical: true,
      message:
        `A transaction has locked keys of Raft group ${group} for ${Math.floor(ageMs / 1000)} s, and waits for ` +
        `Raft group ${home}. Reads and writes of those keys time out.`,
      advice:
        `Restore the quorum of Raft group ${home}, and check that this node reaches its leader and accepts writes. ` +
        'The keys then unlock by themselves.',
    },
  ];
};
