// Checks the replicas' promises and claims against what they have really done. A broken promise is detected at once,
// even in runs where it causes no harm.
import type { ConfState, Message, RaftCore, Ready } from '../../src/index.js';
import type { ObservedReplica as Driver, ObservedNode as SimNode } from './observed.js';
import { SimViolation } from './violation.js';

/** A lease promise: the node must not vote for a while. */
interface Promised {
  readonly term: number;
  /** Measured on the node's own clock. */
  readonly untilMs: number;
}

const TERMS_MAX = 2 ** 20;
/** The sender of one of these in a stale term must learn the current term. */
const TOLD_IF_BEHIND: ReadonlySet<string> = new Set(['append', 'heartbeat', 'pre-vote']);
/** The limit on tracked heartbeats whose responses wait for the disk. */
const HEARD_MAX = 256;
/** Replicas count time from another origin. */
const ROUNDING_MS = 1e-6;

export class Promises {
  readonly #nodes: ReadonlyMap<number, SimNode>;
  /** How long a promise holds unless its message says otherwise; 0 without leases. */
  readonly #promiseMs: number;
  /** The event in which each node last received a message from a term's leader. */
  readonly #heardAt = new Map<number, number>();
  /** Heartbeats received and not yet acknowledged, by node, term and round, with the end of their promise. */
  readonly #unanswered = new Map<string, number>();
  /** The latest end of a promise that each node was asked for, acknowledged or not. */
  readonly #heardUntil = new Map<number, number>();
  readonly #promised = new Map<number, Promised>();
  /** The highest index and the latest heartbeat round that each node has acknowledged in a term. */
  readonly #acked = new Map<number, number>();
  readonly #answered = new Map<number, number>();
  /** The receiver's state before it stepped a message of an earlier term. */
  #before: string | undefined;
  /** The candidates and terms that a leader has authorised by a leadership transfer. */
  readonly #consents = new Set<number>();

  constructor(nodes: ReadonlyMap<number, SimNode>, promiseMs: number) {
    this.#nodes = nodes;
    this.#promiseMs = promiseMs;
  }

  /** Called before a core steps a message. */
  onDelivered(core: RaftCore, { term }: Message): void {
    this.#before = term !== 0 && term < core.term ? stateText(core) : undefined;
  }

  /** Called after a core has stepped a message. @param step the event number @param ownMs the node's clock */
  onTaken(node: SimNode, driver: Driver, message: Message, step: number, ownMs: number, promiseMs?: number): void {
    const core = driver.core!;
    const { type, term, from } = message;
    if (this.#before !== undefined && this.#before !== stateText(core)) {
      fail('stale-message', `has changed by a ${type} of term ${term}, being in ${core.term}`, node);
    }
    // A message for a replica that its machine had earlier is dropped.
    const isBehind = this.#before !== undefined && message.to === core.id && TOLD_IF_BEHIND.has(type);
    if (isBehind && !core.hasReady()) fail('not-told', `does not notify ${from} that term ${term} is stale`, node);
    if (type === 'append-response' || type === 'heartbeat-response') this.#checkProgress(node, driver, from);
    if (core.term !== term || core.leader !== from) return;
    if (type !== 'append' && type !== 'heartbeat' && type !== 'snapshot') return;
    this.#heardAt.set(node.id * TERMS_MAX + term, step);
    if (type === 'heartbeat') this.onHeard(node, message, ownMs, promiseMs);
  }

  /** Called when a node has received its leader's heartbeat, in its core or on behalf of a quiesced core. */
  onHeard(node: SimNode, { term, context }: Message, ownMs: number, promiseMs = this.#promiseMs): void {
    if (this.#promiseMs === 0) return;
    raise(this.#heardUntil, node.id, ownMs + promiseMs);
    const key = `${node.id} ${term} ${context}`;
    if (this.#unanswered.has(key)) return;
    if (this.#unanswered.size >= HEARD_MAX) this.#unanswered.delete(this.#unanswered.keys().next().value!);
    this.#unanswered.set(key, ownMs + promiseMs);
  }

  /** The end of the promises that a node has acknowledged, on its own clock. */
  promisedUntilMs(node: SimNode): number {
    return this.#promised.get(node.id)?.untilMs ?? 0;
  }

  /** On the node's own clock. */
  heardUntilMs(node: SimNode): number {
    return this.#heardUntil.get(node.id) ?? 0;
  }

  onSend(node: SimNode, { type, term, to, context, index, reject }: Message): void {
    if (type === 'timeout-now') this.#consents.add(to * TERMS_MAX + term + 1);
    if (type === 'append-response' && !reject) raise(this.#acked, node.id * TERMS_MAX + term, index);
    if (type !== 'heartbeat-response') return;
    raise(this.#answered, node.id * TERMS_MAX + term, context);
    const key = `${node.id} ${term} ${context}`;
    const untilMs = this.#unanswered.get(key);
    if (untilMs === undefined) return;
    this.#unanswered.delete(key);
    const last = this.#promised.get(node.id);
    if (last === undefined || untilMs > last.untilMs) this.#promised.set(node.id, { term, untilMs });
  }

  /** @param ownMs the node's clock */
  onReady(node: SimNode, driver: Driver, { hardState, messages }: Ready, ownMs: number): void {
    const before = driver.log.hardState;
    if (hardState !== undefined && hardState.vote !== 0) {
      if (hardState.vote !== before.vote || hardState.term !== before.term) {
        this.#checkVote(node, hardState.vote, hardState.term, ownMs);
      }
    }
    if (messages.some(({ type }) => type === 'vote' || type === 'pre-vote')) this.#checkCampaign(node, driver);
  }

  /** Checks, after a write, that the core's durable index is really on the disk. */
  onAppended(node: SimNode, driver: Driver): void {
    const { log, appliedIndex } = driver;
    // The snapshot being installed is stored, but the entries after it may have been written earlier.
    if (log.baseIndex > appliedIndex) return;
    const index = driver.core!.status().durableIndex;
    const term = log.term(index);
    if (term !== undefined && !node.durable.holds(index, term)) {
      fail('undurable', `treats ${term}/${index} as durable, but it is not on its disk`, node);
    }
  }

  /** Leases require that a replica that acknowledged a leader does not vote for a while, even across restarts. */
  #checkVote(node: SimNode, vote: number, term: number, ownMs: number): void {
    const promised = this.#promised.get(node.id);
    if (promised === undefined || promised.term >= term || this.#consents.has(vote * TERMS_MAX + term)) return;
    const leftMs = promised.untilMs - ownMs;
    if (leftMs <= ROUNDING_MS) return;
    const text = `votes for ${vote} in term ${term}, ${Math.round(leftMs)} ms before its promise of term ${promised.term} ends`;
    fail('broken-promise', text, node);
  }

  /** A replica that does not know the voters must not campaign. */
  #checkCampaign(node: SimNode, driver: Driver): void {
    const { log, appliedIndex } = driver;
    if (log.baseIndex > appliedIndex) fail('campaign', 'campaigns before its snapshot is installed', node);
    for (let index = appliedIndex + 1; index <= driver.core!.commitIndex; index++) {
      if (log.entries[index - log.baseIndex - 1]?.type !== 'conf-change') continue;
      fail('campaign', `campaigns, while the configuration change at ${index} is committed and not applied`, node);
    }
  }

  /**
   * A leader's match indexes were really acknowledged and are on those replicas' disks, unless a later leader overwrote
   * them.
   */
  #checkProgress(node: SimNode, driver: Driver, from: number): void {
    const core = driver.core!;
    const progress = core.role === 'leader' ? core.status().progress.find(({ id }) => id === from) : undefined;
    if (progress === undefined || from === node.id) return;
    const { match, ackedRound } = progress;
    const key = from * TERMS_MAX + core.term;
    if (match > (this.#acked.get(key) ?? 0))
      fail('match', `treats ${match} as acknowledged by ${from} in its term`, node);
    if (ackedRound > (this.#answered.get(key) ?? 0)) {
      fail('round', `treats round ${ackedRound} as acknowledged by ${from} in its term`, node);
    }
    const { durable } = this.#nodes.get(from)!;
    const term = driver.log.term(match);
    if (durable.hardState.term > core.term || term === undefined || durable.holds(match, term)) return;
    fail('match', `treats ${term}/${match} as acknowledged by ${from}, which does not have it on its disk`, node);
  }

  /** Checks that a quorum has confirmed the leader since the read started, in event `askedAt`. */
  onReadConfirmed(node: SimNode, core: RaftCore, askedAt: number): void {
    const isLeaderFor = (id: number) =>
      id === node.id || (this.#heardAt.get(id * TERMS_MAX + core.term) ?? 0) > askedAt;
    for (const half of halvesOf(core.config)) {
      if (half.filter(isLeaderFor).length * 2 > half.length) continue;
      fail(
        'unconfirmed-read',
        `serves a read with no confirmation by a quorum of ${half.join(', ')} since it began`,
        node,
      );
    }
  }
}

/** A core's observable state as text, without its statistics. */
function stateText(core: RaftCore): string {
  const { dropped: _, ...status } = core.status();
  return JSON.stringify(status);
}

function raise(map: Map<number, number>, key: number, value: number): void {
  if (value > (map.get(key) ?? 0)) map.set(key, value);
}

function halvesOf({ voters, votersOutgoing }: ConfState): readonly (readonly number[])[] {
  return votersOutgoing.length === 0 ? [voters] : [voters, votersOutgoing];
}

function fail(kind: string, text: string, node: SimNode): never {
  throw new SimViolation(kind, `Node ${node.id} ${text}.`, node.id);
}
