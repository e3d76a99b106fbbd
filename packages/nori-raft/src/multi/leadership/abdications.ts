import { type FollowerProgress, isResponding } from '../../core/progress.js';
import { committedIndex, jointVote } from '../../core/quorum.js';
import type { GroupDriver } from '../group-driver.js';
import type { ResolvedMultiOptions } from '../multi-options.js';
import type { NodeId } from '../ports.js';
import type { Outbox } from '../wire/outbox.js';
import type { LeaderTransfers } from './leader-transfers.js';

/** Election timeouts before an abdication that has changed nothing is repeated. They double each time. */
const REPEAT_TIMEOUTS = 60;
/**
 * Election timeouts for which a leader may go without a confirmed heartbeat round. On a congested link, heartbeats can
 * pause for more than one.
 */
const UNCONFIRMED_TIMEOUTS = 3;
/** Ticks between the checks for that. */
const ROUND_CHECK_TICKS = 6;

type Test = (voter: FollowerProgress) => boolean;

interface Sample {
  readonly term: number;
  readonly lastIndex: number;
  readonly quorumIndex: number;
}

/** The latest heartbeat round that a quorum has acknowledged, and when that was first seen. */
interface Confirmation {
  readonly term: number;
  /** At the last check. */
  readonly lastIndex: number;
  readonly round: number;
  readonly sinceTick: number;
}

/** A group's last abdication for lost appends. */
interface Attempt {
  /** The commit index, and the voters that could take over. */
  readonly situation: string;
  readonly tick: number;
  readonly waitTicks: number;
}

const isLed = (group: GroupDriver): boolean => group.role === 'leader' && group.failure === undefined;

const isQuorum = ({ quiescence: { peek } }: GroupDriver, test: Test): boolean =>
  jointVote(peek.config.voters, peek.config.votersOutgoing, (id) =>
    peek.progress.some((voter) => voter.id === id && test(voter)),
  ) === 'won';

/**
 * Makes the leaders of this node give way when they cannot serve, although their followers still hear them
 * (docs/rules.md, 1). No election timeout would replace such a leader, and a transfer could not complete.
 *
 * - **It cannot receive.** Once a quorum has been silent for an election timeout, the leader abdicates. The quorum
 *   check would take up to twice as long, and only then would the followers' timeouts begin.
 * - **Its heartbeats are lost.** Its appends still restart the followers' timeouts, and their acknowledgements pass the
 *   quorum check. But it can confirm no read, so it abdicates once no round has been confirmed for a while.
 * - **Its appends are lost.** Acknowledgements cannot tell that from a large entry on a slow link, a slow disk or
 *   backpressure. So {@link Abdications.stalledPeers} only names suspects, and the application tests its links to them.
 *   After {@link Abdications.giveWay} the replica campaigns only as a last resort, because its log is the longest.
 *
 * A leader abdicates only to a voter that can win without its vote. If it is elected again and nothing has changed, it
 * stays. Nothing here runs for a proposal or an acknowledgement.
 */
export class Abdications {
  readonly #options: ResolvedMultiOptions;
  readonly #groups: ReadonlyMap<number, GroupDriver>;
  readonly #outbox: Outbox;
  readonly #transfers: Pick<LeaderTransfers, 'penaltyOf'>;
  readonly #attempts = new WeakMap<GroupDriver, Attempt>();
  readonly #confirmations = new WeakMap<GroupDriver, Confirmation>();
  #samples = new Map<GroupDriver, Sample>();

  constructor(
    options: ResolvedMultiOptions,
    groups: ReadonlyMap<number, GroupDriver>,
    outbox: Outbox,
    transfers: Pick<LeaderTransfers, 'penaltyOf'>,
  ) {
    this.#options = options;
    this.#groups = groups;
    this.#outbox = outbox;
    this.#transfers = transfers;
  }

  /** Counts silence in ticks, so that a node whose own event loop was blocked does not blame its peers. */
  tick(tick: number): void {
    this.#checkSilence(tick);
    if (tick % ROUND_CHECK_TICKS === 0) this.#checkRounds(tick);
  }

  #checkSilence(tick: number): void {
    const { electionTicks, transport } = this.#options;
    const outbox = this.#outbox;
    // A quorum can only be lost on a tick on which one more peer has been silent for too long.
    if (!outbox.hasPeerLastHeardAt(tick - electionTicks)) return;
    const reachable = transport.reachable && new Set(transport.reachable());
    for (const group of this.#groups.values()) {
      if (!isLed(group)) continue;
      const silentTicks = ({ id }: FollowerProgress): number =>
        id === group.replicaId ? 0 : tick - outbox.heardTick(group.nodeOf(id));
      if (isQuorum(group, (voter) => silentTicks(voter) < electionTicks)) continue;
      const mayBeUp: Test = (voter) =>
        silentTicks(voter) < 2 * electionTicks && reachable?.has(group.nodeOf(voter.id)!) !== false;
      const [successor] = this.#successors(group, mayBeUp);
      if (successor !== undefined) group.abdicate(successor.id, { avoidsElections: false });
    }
  }

  #checkRounds(tick: number): void {
    for (const group of this.#groups.values()) {
      if (!isLed(group)) continue;
      const { term, lastIndex, config, progress } = group.quiescence.peek;
      const last = this.#confirmations.get(group);
      // Without appends, the followers time out. And a core that stays quiesced does not see the rounds.
      if (last?.lastIndex === lastIndex) continue;
      const roundOf = (id: number): number | undefined => progress.find((voter) => voter.id === id)?.ackedRound;
      const round = committedIndex(config.voters, config.votersOutgoing, roundOf);
      const sinceTick = last?.term === term && last.round === round ? last.sinceTick : tick;
      this.#confirmations.set(group, { term, lastIndex, round, sinceTick });
      if (tick - sinceTick < UNCONFIRMED_TIMEOUTS * this.#options.electionTicks) continue;
      const [successor] = this.#successors(group, isResponding);
      if (successor !== undefined) group.abdicate(successor.id, { avoidsElections: true });
    }
  }

  /** See `MultiRaft.stalledPeers`. */
  stalledPeers(): Set<NodeId> {
    const stalled = new Set<NodeId>();
    const before = this.#samples;
    this.#samples = new Map();
    for (const group of this.#groups.values()) {
      const { term, commitIndex, lastIndex, config, progress } = group.quiescence.peek;
      if (!isLed(group) || commitIndex === lastIndex) continue;
      // Not the commit index, which a hold keeps back, nor the leader's own disk.
      const heldBy = (id: number): number | undefined =>
        id === group.replicaId ? lastIndex : progress.find((voter) => voter.id === id)?.match;
      const quorumIndex = committedIndex(config.voters, config.votersOutgoing, heldBy);
      this.#samples.set(group, { term, lastIndex, quorumIndex });
      const last = before.get(group);
      if (last?.term !== term || last.quorumIndex !== quorumIndex || quorumIndex >= last.lastIndex) continue;
      for (const voter of progress) {
        if (voter.id === group.replicaId || voter.learner || voter.match > quorumIndex) continue;
        const node = group.nodeOf(voter.id);
        if (node !== undefined && isResponding(voter)) stalled.add(node);
      }
    }
    return stalled;
  }

  /** See `MultiRaft.giveWay`. */
  giveWay(blocked: ReadonlySet<NodeId>, isUp: (node: NodeId) => boolean, tick: number): void {
    const { nodeId, electionTicks } = this.#options;
    for (const group of this.#groups.values()) {
      if (!isLed(group)) continue;
      const isBlocked: Test = ({ id, learner }) => !learner && blocked.has(group.nodeOf(id)!);
      const canStore: Test = (voter) => voter.id === group.replicaId || (isResponding(voter) && !isBlocked(voter));
      if (!group.quiescence.peek.progress.some(isBlocked) || isQuorum(group, canStore)) continue;
      const successors = this.#successors(group, ({ id }) => isUp(group.nodeOf(id)!)).filter(
        (voter) => this.#penaltyOf(group, voter) < this.#transfers.penaltyOf(nodeId),
      );
      if (successors.length === 0) continue;
      const situation = String([group.commitIndex, ...successors.map(({ id }) => id).sort()]);
      const last = this.#attempts.get(group);
      const isRepeat = last?.situation === situation;
      if (isRepeat && tick - last.tick < last.waitTicks) continue;
      const waitTicks = isRepeat ? 2 * last.waitTicks : REPEAT_TIMEOUTS * electionTicks;
      this.#attempts.set(group, { situation, tick, waitTicks });
      group.abdicate(successors[0]!.id, { avoidsElections: true });
    }
  }

  /** The other voters whose logs can win the votes of a quorum of them, best first. */
  #successors(group: GroupDriver, mayBeUp: Test): FollowerProgress[] {
    const voters = group.quiescence.peek.progress.filter(
      (voter) => voter.id !== group.replicaId && !voter.learner && group.peers.has(voter.id) && mayBeUp(voter),
    );
    const able = voters.filter(({ match }) =>
      isQuorum(group, (other) => voters.includes(other) && other.match <= match),
    );
    // Rotate by group, so that equally good successors get equal shares.
    able.push(...able.splice(0, group.groupId % Math.max(1, able.length)));
    return able.sort((a, b) => this.#penaltyOf(group, a) - this.#penaltyOf(group, b) || b.match - a.match);
  }

  #penaltyOf(group: GroupDriver, { id }: FollowerProgress): number {
    return this.#transfers.penaltyOf(group.nodeOf(id));
  }
}
