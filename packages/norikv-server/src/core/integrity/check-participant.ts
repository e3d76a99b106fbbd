import type { Clock } from 'nori-io';
import { type GroupId, META_GROUP } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import {
  type CheckStep,
  decodeCheckStep,
  encodeReplicaReport,
  type ReplicaReport,
  type ReplicaVerdict,
  replicaReport,
} from '../../domain/peer-calls/check-step.js';
import { asClause } from '../../domain/punctuation.js';
import { ELECTION_MS } from '../../domain/timing.js';
import type { RepairStatus } from '../../ports/integrity.js';
import type { ReplicatedStateMachine } from '../../ports/replicated-log.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';
import type { Store } from '../store/store.js';
import type { StoreListener } from '../store/store-listener.js';
import { ExpiringSessions } from '../time/expiring-sessions.js';
import { type Capture, captureGroup, captureMeta, type Hasher } from './check-hash.js';
import type { CheckRecord } from './check-record.js';

/** A session ends after this long without a step, as when its coordinator has died. */
export const SESSION_IDLE_MS = 30_000;
/** A check has one session at a time on a node. Each pins memtables and tables until it is hashed. */
export const SESSIONS_MAX = 8;

/** What the check needs from the repair of this node's replicas. */
export interface ReplicaRepairs {
  /** Whether the replica is corrupt or is being rebuilt. */
  isDamaged(group: GroupId): boolean;
  rebuild(group: GroupId, sources: readonly string[]): void;
  status(): RepairStatus;
}

export interface CheckParticipantDependencies {
  readonly store: Pick<Store, 'hasReached' | 'isBlank' | 'leads' | 'settledMachine' | 'storage' | 'writes'>;
  /** The state machine of the meta group. */
  readonly meta: ReplicatedStateMachine;
  readonly repairs: ReplicaRepairs;
  readonly record: CheckRecord;
  readonly createHasher: () => Hasher;
  readonly clock: Clock;
}

interface Session {
  readonly group: GroupId;
  /** The group time from which on the replica is captured. */
  readonly timeMs: number;
  readonly abort: AbortController;
  readonly totals: { keys: number; bytes: number };
  report: ReplicaReport;
  capture?: Capture | undefined;
  /** A time entry of this session is in flight. */
  isCommitting?: boolean;
}

/**
 * A node's part in the consistency checks that any node coordinates. `CheckCoordinator` describes the protocol.
 *
 * Invariants:
 *
 *  - A capture is the replica's state at exactly the index that it reports. A late, lost or repeated step can therefore
 *    fail an attempt, but cannot make equal replicas look different.
 *  - A verdict is recorded only if the state that was hashed has not been replaced since.
 *  - Sessions are independent of each other, limited in number, and expire.
 *  - Without a session, applying an entry costs one test of an empty map.
 */
export class CheckParticipant implements StoreListener {
  readonly #deps: CheckParticipantDependencies;
  readonly #sessions: ExpiringSessions<string, Session>;
  #isClosed = false;

  constructor(deps: CheckParticipantDependencies) {
    this.#deps = deps;
    this.#sessions = new ExpiringSessions(deps.clock, SESSION_IDLE_MS, (session) => {
      session.abort.abort();
      release(session);
    });
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  /** Serves `check` calls. @throws NodeError */
  async handle(body: Uint8Array): Promise<Uint8Array> {
    let step: CheckStep;
    try {
      step = decodeCheckStep(body);
    } catch (cause) {
      throw new NodeError('INVALID_ARGUMENT', 'Cannot decode the check request of another node.', { cause });
    }
    return encodeReplicaReport(await this.run(step));
  }

  async run(step: CheckStep): Promise<ReplicaReport> {
    if (this.#isClosed) return failed('the node is shutting down');
    if (step.kind === 'passed') return this.#deps.record.recordPass().then(() => replicaReport('done'));
    if (step.kind === 'rebuild') return this.#rebuild(step.group, step.sources);
    if (step.kind === 'arm' && !this.#sessions.has(step.session)) {
      const refusal = this.#refusalToArm(step.group, step.timeMs);
      if (refusal !== undefined) return refusal;
      this.#sessions.add(step.session, this.#arm(step.group, step.timeMs));
    }
    const session = this.#sessions.renew(step.session);
    if (session === undefined) {
      return replicaReport('lost', { reason: 'the node restarted, or the replica was replaced, during the check' });
    }
    if (step.kind === 'finish') return this.#finish(step.session, session, step.verdict);
    const { state } = session.report;
    if (state === 'waiting' && this.#deps.repairs.isDamaged(session.group)) return damaged();
    if (state === 'waiting' && step.kind === 'poll') this.#advanceTime(session);
    if (state === 'captured' && step.kind === 'hash') void this.#hash(session, step.bytesPerSecond);
    return { ...session.report, ...session.totals };
  }

  #refusalToArm(group: GroupId, timeMs: number): ReplicaReport | undefined {
    const { store, repairs } = this.#deps;
    if (timeMs === 0 && group !== META_GROUP && store.isBlank(group)) return replicaReport('blank');
    if (repairs.isDamaged(group)) return damaged();
    return this.#sessions.size >= SESSIONS_MAX
      ? failed(`the node is busy with ${SESSIONS_MAX} other checks`)
      : undefined;
  }

  #arm(group: GroupId, timeMs: number): Session {
    const { store, meta } = this.#deps;
    const totals = { keys: 0, bytes: 0 };
    const session: Session = { group, timeMs, abort: new AbortController(), totals, report: replicaReport('waiting') };
    if (group === META_GROUP) this.#capture(session, () => captureMeta(meta));
    else this.#captureIfDue(session, store.settledMachine(group));
    return session;
  }

  onEntryApplied(machine: GroupStateMachine): void {
    if (this.#sessions.size === 0) return;
    for (const [, session] of this.#sessions.entries()) this.#captureIfDue(session, machine);
  }

  onStateReplaced(group: GroupId): void {
    for (const [id, session] of this.#sessions.entries()) if (session.group === group) this.#sessions.end(id);
    this.#deps.record.forget(group);
  }

  #captureIfDue(session: Session, machine: GroupStateMachine | undefined): void {
    if (machine?.group !== session.group || session.report.state !== 'waiting' || machine.timeMs < session.timeMs)
      return;
    this.#capture(session, () => captureGroup(machine, this.#deps.store.storage));
  }

  /** Never throws, because that would fail the entry that is being applied. */
  #capture(session: Session, take: () => Capture | undefined): void {
    try {
      const capture = take();
      session.capture = capture;
      if (capture) session.report = replicaReport('captured', { index: capture.index, timeMs: capture.timeMs });
    } catch (error) {
      session.report = unreadable(error);
    }
  }

  /** Gives a group without writes an entry that reaches the session's time, once the clock has reached it. */
  #advanceTime(session: Session): void {
    const { store, clock } = this.#deps;
    const { group, timeMs } = session;
    if (group === META_GROUP || session.isCommitting || !store.leads(group) || !store.hasReached(group, timeMs)) return;
    session.isCommitting = true;
    store.writes.advanceTime(group, timeMs, clock.monotonic() + ELECTION_MS, () => {
      session.isCommitting = false;
    });
  }

  async #hash(session: Session, bytesPerSecond: number): Promise<void> {
    const { clock, createHasher } = this.#deps;
    const { totals, abort } = session;
    session.report = { ...session.report, state: 'hashing' };
    try {
      const hasher = createHasher();
      await session.capture!.hash({ hasher, clock, bytesPerSecond, signal: abort.signal, totals });
      session.report = { ...session.report, state: 'hashed', hash: hasher.digest('hex') };
    } catch (error) {
      session.report = unreadable(error);
    } finally {
      release(session);
    }
  }

  async #finish(id: string, { group, report }: Session, verdict: ReplicaVerdict): Promise<ReplicaReport> {
    this.#sessions.end(id);
    if (verdict !== 'unchecked' && report.state === 'hashed')
      await this.#deps.record.record(group, report.index, verdict);
    return replicaReport('done');
  }

  /** The record decides, so a step that is repeated after the rebuild does not start another. */
  #rebuild(group: GroupId, sources: readonly string[]): ReplicaReport {
    const { record, repairs } = this.#deps;
    if (group === META_GROUP) return failed('a replica of the meta group cannot be rebuilt in place');
    if (record.isMinority(group)) repairs.rebuild(group, sources);
    if (!record.isMinority(group) && !repairs.isDamaged(group)) return replicaReport('done');
    const repair = repairs.status().damaged.find((replica) => replica.group === group);
    if (repair?.state === 'no_copy') return failed('no other replica is intact');
    return replicaReport('rebuilding', { reason: repair?.reason ?? '' });
  }

  /** Ends all sessions, and fails later steps. It must precede the store's close. */
  close(): void {
    this.#isClosed = true;
    this.#sessions.endAll();
  }
}

const release = (session: Session): void => {
  session.capture?.release();
  session.capture = undefined;
};

const failed = (reason: string): ReplicaReport => replicaReport('failed', { reason });

const damaged = (): ReplicaReport => failed('the replica is damaged or is being rebuilt');

const unreadable = (error: unknown): ReplicaReport => {
  const { code, message } = asNodeError(error);
  return failed(`the replica ${code === 'CORRUPTION' ? 'is damaged' : 'cannot be read'}: ${asClause(message)}`);
};
