import type { Clock } from 'nori-io';
import type { ClusterTime } from '../../src/ports/cluster-time.js';

/** The time of a store that has no other clock to compare with: it trusts its own. */
export const localTime = (clock: Clock): ClusterTime => ({
  now: () => clock.now(),
  isConfirmed: () => true,
  confirming: () => undefined,
});
