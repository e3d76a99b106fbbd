// Chooses the voters of the meta group, one change at a time. `MetaReconciler` carries the changes out.
import { countHosts, type HostCount, isMainWorker, type MemberId } from './hosts.js';
import { crowdsFiveReplicas, inFullestZones, inSparsestZones, spreadGain, type ZoneOf } from './zones.js';

/** The number of meta voters for a cluster size. Two nodes get one: two voters could not survive either failure. */
export const metaVoters = (hosts: HostCount): number => (hosts >= 5 ? 5 : hosts >= 3 ? 3 : 1);

/** What the meta leader knows about the members, by node ID. */
export interface VoterFacts {
  readonly leader: MemberId;
  readonly voters: readonly MemberId[];
  /** The members that are not being decommissioned. */
  readonly staying: readonly MemberId[];
  readonly zoneOf: ZoneOf;
  readonly isAlive: (nodeId: MemberId) => boolean;
  /** Whether a node has been down for `replace-after-s`. */
  readonly isLost: (nodeId: MemberId) => boolean;
  readonly isCaughtUp: (nodeId: MemberId) => boolean;
}

export interface VoterChange {
  readonly nodeId: MemberId;
  readonly to: 'voter' | 'learner';
}

/**
 * The next change, or undefined if none is needed or it must wait. Only main workers vote, so that a majority of the
 * voters is one of hosts. In order:
 *
 * 1. Promote a learner while there are too few voters. Those that are leaving or lost do not count.
 * 2. Demote a voter that is leaving, one too many, or a lost one without which the quorum is smaller.
 * 3. Promote a learner that improves the spread over zones. Step 2 then completes the swap.
 */
export const nextVoterChange = (facts: VoterFacts): VoterChange | undefined => {
  const { leader, voters, zoneOf, isAlive, isLost, isCaughtUp } = facts;
  const staying = facts.staying.filter(isMainWorker);
  const hasZones = staying.every((id) => zoneOf(id) !== '' || isLost(id));
  const wanted = hasZones ? votersForZones(staying, zoneOf) : metaVoters(countHosts(staying));
  const voting = staying.filter((id) => voters.includes(id) && !isLost(id));
  const learners = staying.filter((id) => !voters.includes(id) && isAlive(id));
  const [next] = inSparsestZones(learners.filter(isCaughtUp), voting, zoneOf);
  const promotion: VoterChange | undefined = next === undefined ? undefined : { nodeId: next, to: 'voter' };
  const isOver = voters.length > wanted;
  // A lost voter that is one too many, or makes the count even, raises the quorum. So do two lost voters of five.
  const lost = voters.filter(isLost);
  const demotion: VoterChange | undefined = lost[0] === undefined ? undefined : { nodeId: lost[0], to: 'learner' };
  if (demotion !== undefined && (isOver || voters.length % 2 === 0)) return demotion;
  if (voting.length < wanted && learners.length > 0) return promotion;
  if (lost.length >= 2) return demotion;
  const leaving = voters.find((id) => !staying.includes(id));
  if (leaving !== undefined) return { nodeId: leaving, to: 'learner' };
  const fullest = inFullestZones(voters, voters, zoneOf);
  const crowded = fullest.findLast((id) => id !== leader) ?? leader;
  // Demoting a live voter while another one is down could cost the quorum.
  const down = voters.find((id) => !isAlive(id));
  if (isOver) return { nodeId: down ?? crowded, to: 'learner' };
  const improves = next !== undefined && spreadGain(voters, crowded, next, zoneOf) > 0;
  return hasZones && down === undefined && improves ? promotion : undefined;
};

/** Three voters instead of five if only three survive the loss of any zone. */
const votersForZones = (nodeIds: readonly MemberId[], zoneOf: ZoneOf): number =>
  crowdsFiveReplicas(nodeIds.map(zoneOf)) ? 3 : metaVoters(countHosts(nodeIds));
