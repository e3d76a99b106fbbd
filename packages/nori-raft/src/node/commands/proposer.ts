import { RaftError } from '../../errors.js';
import type { RaftGroup } from '../../multi/raft-group.js';
import { type CallOptions, Waiter } from '../../multi/requests/waiter.js';
import { isBytes } from '../../realms.js';
import type { PeerNetwork } from '../cluster/peer-network.js';
import { isRejection } from '../machine.js';
import { type Batch, type BatchItem, encodeMessage } from '../messages.js';
import { type NodeSettings, randomId } from '../options.js';
import type { MachineRunner } from './machine-runner.js';

const MIB = 1024 * 1024;
/** Each proposal counts this much besides its bytes, so the limits below also bound their number. */
const OVERHEAD_BYTES = 256;
/** A larger command has a batch of its own. */
const BATCH_BYTES_MAX = 128 * 1024;
/** Further proposals wait in the queue, where a timeout still means "not applied". */
const INFLIGHT_BYTES_MAX = 2 * MIB;
const INFLIGHT_BATCHES_MAX = 64;
const QUEUED_BYTES_MAX = 256 * MIB;
/** Election timeouts without progress until the first resend, and at most between later ones. */
const RESEND_TIMEOUTS_MIN = 0.25;
const RESEND_TIMEOUTS_MAX = 2;

interface Proposal {
  readonly item: BatchItem;
  readonly bytes: number;
  readonly waiter: Waiter<unknown>;
}

interface InflightBatch {
  readonly sequence: number;
  readonly bytes: number;
  proposals: readonly Proposal[];
  /** Attempts that may be in a leader's log. While there are none, the batch is known not to be applied. */
  attempts: number;
  isDue: boolean;
}

export interface ProposerHost {
  /** Undefined until the node has joined a cluster. */
  readonly group: RaftGroup | undefined;
  readonly runner: MachineRunner;
  readonly network: PeerNetwork;
  /** Why requests make no progress, as sentences with a leading space; empty if that is not known. */
  explain(): string;
  /** Defined while this node must give out no results. */
  refusal(): RaftError | undefined;
  fail(error: RaftError): void;
}

/**
 * Gets the proposals of this node into the log, once and in order, whichever node leads.
 *
 * 1. Concurrent proposals become a batch with the next sequence.
 * 2. The batch is appended here, or forwarded to the leader, which sends no response.
 * 3. It completes when this node applies it. So its results need no encoding, and the local state includes it.
 * 4. All batches in flight are sent again after a change of the leader, or when none has completed for a while.
 *    `ReplicatedState` ignores the duplicates.
 *
 * Invariant: a caller is told "not applied" only while no attempt of its batch can be in a log, and later attempts then
 * omit its proposal. Otherwise a batch keeps its contents, because results are matched by position.
 */
export class Proposer {
  readonly #settings: NodeSettings;
  readonly #host: ProposerHost;
  readonly #session: number;
  #queue: Proposal[] = [];
  /** Proposals before this position have left the queue. */
  #head = 0;
  #queuedBytes = 0;
  #inflight: InflightBatch[] = [];
  #sequence = 0;
  #hasSession = false;
  #isScheduled = false;
  #firstDeadlineMs = Number.POSITIVE_INFINITY;
  /** With these, the batches in flight were sent. */
  #term = 0;
  #replaces = 0;
  /** Attempts that wait in this node's own log. */
  #appended = 0;
  #progressMs = 0;
  #resendTimeouts = RESEND_TIMEOUTS_MIN;
  /** A resend waits until this index is applied, because the batches may be among those committed entries. */
  #resendAtIndex: number | undefined;

  constructor(settings: NodeSettings, host: ProposerHost) {
    this.#settings = settings;
    this.#host = host;
    this.#session = randomId(settings);
  }

  get isIdle(): boolean {
    return this.#queuedBytes === 0 && this.#inflight.length === 0;
  }

  propose(item: BatchItem, { timeoutMs = this.#settings.timeoutMs, signal }: CallOptions): Promise<unknown> {
    const bytes = OVERHEAD_BYTES + (isBytes(item) ? item.length : 0);
    if (this.#queuedBytes + bytes > QUEUED_BYTES_MAX) {
      const message =
        '256 MiB of commands are waiting at this node. This one was not applied. Await earlier ones first.';
      return Promise.reject(new RaftError('RAFT_BUSY', message));
    }
    const deadlineMs = this.#settings.clock.monotonic() + timeoutMs;
    return Waiter.promise(deadlineMs, signal, this.#abort, (waiter) => {
      this.#queue.push({ item, bytes, waiter });
      this.#queuedBytes += bytes;
      this.#firstDeadlineMs = Math.min(this.#firstDeadlineMs, deadlineMs);
      this.schedule();
    });
  }

  readonly #abort = (waiter: Waiter<unknown>, reason: unknown): void => {
    waiter.reject(waiter.sent ? outcomeUnknown('The call was aborted.', reason) : reason);
    // Makes the next tick drop it.
    this.#firstDeadlineMs = 0;
  };

  /** Sends what is due: behind other batches at the end of this event loop iteration, and otherwise at once. */
  schedule(): void {
    if (this.#isScheduled || this.isIdle) return;
    this.#isScheduled = true;
    if (this.#inflight.length === 0) void Promise.resolve().then(this.#flush);
    else this.#settings.clock.nextTurn(this.#flush);
  }

  readonly #flush = (): void => {
    this.#isScheduled = false;
    const { group, runner } = this.#host;
    if (group === undefined || group.leader === 0 || this.isIdle) return;
    const current = runner.state.sessionOf(group.replicaId)?.session ?? 0;
    if (current !== this.#session && this.#hasSession) {
      const message = `Another process proposes as ${this.#settings.id}, with a copy of this directory. Run only one.`;
      this.#host.fail(new RaftError('RAFT_WRONG_NODE', message));
      return;
    }
    const replaces = current === this.#session ? this.#replaces : current;
    if (group.term !== this.#term || replaces !== this.#replaces || this.#inflight.length === 0) {
      this.#term = group.term;
      this.#replaces = replaces;
      this.#resendAll(RESEND_TIMEOUTS_MIN);
    }
    this.#makeBatches();
    let after = 0;
    for (const batch of this.#inflight) {
      if (batch.isDue) this.#send(group, batch, after);
      // It was refused, so its successors would be ignored. The next tick tries again.
      if (batch.isDue) return;
      after = batch.sequence;
    }
  };

  #makeBatches(): void {
    const queue = this.#queue;
    let room = this.#inflight.reduce((left, { bytes }) => left - bytes, INFLIGHT_BYTES_MAX);
    while (this.#head < queue.length && room > 0 && this.#inflight.length < INFLIGHT_BATCHES_MAX) {
      const first = this.#head;
      let bytes = 0;
      do bytes += queue[this.#head++]!.bytes;
      while (this.#head < queue.length && bytes + queue[this.#head]!.bytes <= BATCH_BYTES_MAX);
      const proposals = queue.slice(first, this.#head);
      this.#inflight.push({ sequence: ++this.#sequence, bytes, proposals, attempts: 0, isDue: true });
      this.#queuedBytes -= bytes;
      room -= bytes;
    }
    if (2 * this.#head < queue.length) return;
    this.#queue = queue.slice(this.#head);
    this.#head = 0;
  }

  #send(group: RaftGroup, batch: InflightBatch, after: number): void {
    if (batch.attempts === 0) batch.proposals = batch.proposals.filter(isWaiting);
    const data = encodeMessage({
      kind: 'batch',
      replicaId: group.replicaId,
      session: this.#session,
      replaces: this.#hasSession ? 0 : this.#replaces,
      sequence: batch.sequence,
      after,
      items: batch.proposals.map(({ item }) => item),
    });
    if (group.role !== 'leader') {
      batch.isDue = group.leaderNode === undefined || !this.#host.network.forward(group.leaderNode, data);
      if (!batch.isDue) countAttempts(batch, 1);
      return;
    }
    batch.isDue = false;
    countAttempts(batch, 1);
    this.#appended++;
    group.proposeDirect(data, {
      applied: () => this.#appended--,
      failed: (error) => {
        this.#appended--;
        if ((error as RaftError).code === 'RAFT_OUTCOME_UNKNOWN') return;
        countAttempts(batch, -1);
        batch.isDue = true;
      },
    });
  }

  /** A batch of any member was applied here, for the first time. */
  applied({ replicaId, session, sequence }: Batch, results: readonly unknown[]): void {
    if (session !== this.#session || replicaId !== this.#host.group?.replicaId) return;
    this.#hasSession = true;
    this.#awaitProgress(RESEND_TIMEOUTS_MIN);
    // Otherwise all its callers have given up.
    if (this.#inflight[0]?.sequence !== sequence) return;
    const refusal = this.#host.refusal();
    this.#inflight.shift()!.proposals.forEach(({ item, waiter }, i) => {
      if (refusal !== undefined && isBytes(item)) waiter.reject(outcomeUnknown(refusal.message, refusal));
      else if (isRejection(results[i])) waiter.reject(results[i]);
      else waiter.resolve(results[i]);
    });
    if (this.#queuedBytes > 0) this.schedule();
  }

  /** A snapshot has replaced the state. This node will never apply the batches in it. */
  installed(): void {
    const { group, runner } = this.#host;
    const current = group && runner.state.sessionOf(group.replicaId);
    if (current?.session !== this.#session) return;
    this.#hasSession = true;
    const message = 'The command was committed, but its result is unknown: this node caught up from a snapshot.';
    const error = new RaftError('RAFT_OUTCOME_UNKNOWN', message);
    while (this.#inflight.length > 0 && this.#inflight[0]!.sequence <= current.sequence) {
      for (const { waiter } of this.#inflight.shift()!.proposals) waiter.reject(error);
    }
  }

  tick(nowMs: number): void {
    if (this.isIdle) return;
    if (nowMs >= this.#firstDeadlineMs) this.#expire(nowMs);
    const { group } = this.#host;
    if (group !== undefined && this.#maybeLost(group, nowMs)) {
      this.#resendAtIndex ??= group.commitIndex;
      if (group.appliedIndex >= this.#resendAtIndex) {
        this.#resendAll(Math.min(2 * this.#resendTimeouts, RESEND_TIMEOUTS_MAX));
      }
    }
    this.schedule();
  }

  #maybeLost({ role, leaderNode }: RaftGroup, nowMs: number): boolean {
    const isOnItsWay = role === 'leader' ? this.#appended > 0 : this.#host.network.queuedBytes(leaderNode!, 'bulk') > 0;
    if (isOnItsWay) this.#progressMs = nowMs;
    // A large batch gets an election timeout per MiB to arrive and return.
    const timeouts = this.#resendTimeouts + (this.#inflight[0]?.bytes ?? 0) / MIB;
    return nowMs - this.#progressMs >= timeouts * this.#settings.electionTimeoutMs;
  }

  #resendAll(timeouts: number): void {
    for (const batch of this.#inflight) batch.isDue = true;
    this.#awaitProgress(timeouts);
  }

  #awaitProgress(timeouts: number): void {
    this.#progressMs = this.#settings.clock.monotonic();
    this.#resendTimeouts = timeouts;
    this.#resendAtIndex = undefined;
  }

  #expire(nowMs: number): void {
    let unknown: RaftError | undefined;
    let unsent: RaftError | undefined;
    this.#rejectUntil(nowMs, ({ sent }) => {
      if (sent) return (unknown ??= outcomeUnknown(`The call timed out.${this.#host.explain()}`));
      unsent ??= new RaftError('RAFT_TIMEOUT', `The command timed out and was not applied.${this.#host.explain()}`);
      return unsent;
    });
  }

  /** Rejects all proposals. */
  end(error: RaftError): void {
    const unknown = outcomeUnknown(error.message, error);
    this.#rejectUntil(Number.POSITIVE_INFINITY, ({ sent }) => (sent ? unknown : error));
  }

  /** Rejects the proposals with deadlines up to `timeMs`, and drops what nobody waits for. */
  #rejectUntil(timeMs: number, errorOf: (waiter: Waiter<unknown>) => RaftError): void {
    const queued = this.#queue.slice(this.#head);
    this.#firstDeadlineMs = Number.POSITIVE_INFINITY;
    for (const proposals of [...this.#inflight.map((batch) => batch.proposals), queued]) {
      for (const { waiter } of proposals) {
        if (waiter.settled) continue;
        if (waiter.deadlineMs <= timeMs) waiter.reject(errorOf(waiter));
        else this.#firstDeadlineMs = Math.min(this.#firstDeadlineMs, waiter.deadlineMs);
      }
    }
    this.#inflight = this.#inflight.filter(({ proposals }) => proposals.some(isWaiting));
    this.#queue = queued.filter(isWaiting);
    this.#head = 0;
    this.#queuedBytes = this.#queue.reduce((sum, { bytes }) => sum + bytes, 0);
  }
}

const isWaiting = ({ waiter }: Proposal): boolean => !waiter.settled;

function countAttempts(batch: InflightBatch, change: number): void {
  batch.attempts += change;
  for (const { waiter } of batch.proposals) waiter.sent = batch.attempts > 0;
}

function outcomeUnknown(why: string, cause?: unknown): RaftError {
  return new RaftError(
    'RAFT_OUTCOME_UNKNOWN',
    `The command may have been applied, or be applied later. ${why}`,
    0,
    cause,
  );
}
