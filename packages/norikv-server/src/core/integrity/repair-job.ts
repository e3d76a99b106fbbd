import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { NoRoomForSnapshot } from '../../domain/snapshot-room.js';
import { ELECTION_TIMEOUT_MS } from '../../domain/timing.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { DamagedReplica } from '../../ports/integrity.js';
import type { PeerCalls } from '../../ports/peer-calls.js';
import type { PausedReplica, ReplicaRebuild } from '../../ports/replica-rebuild.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import type { LeaderLocator } from '../leaders/leader-locator.js';
import type { Damage } from '../store/replica-damage.js';
import type { Store } from '../store/store.js';
import { abortable, sleep, within } from '../time/waiting.js';
import { RepairClient } from './repair-client.js';
import type { RepairReporter } from './repair-reporter.js';
import type { RepairSlots } from './repair-slots.js';

const RETRY_MIN_MS = 100;
/** Applies while there is no source, when an attempt costs only a probe. */
const PROBE_INTERVAL_MAX_MS = 2_000;
const ROOM_POLL_MS = 500;
/** Applies after failed copies, each of which pauses the replica and loads the source. */
const RETRY_MAX_MS = 30_000;
/** Applies instead if the copy had no room, which the sender's compactions and `ReplicaEmptier` can change. */
const NO_ROOM_RETRY_MAX_MS = 10_000;
/** How long a copy waits for the leadership transfer, and then for this node's last proposals. */
const HANDOVER_MS = ELECTION_TIMEOUT_MS;

export interface RepairJobDependencies {
  readonly store: Pick<Store, 'damage' | 'position' | 'snapshots' | 'storage'>;
  readonly log: ReplicatedLog;
  readonly leaders: LeaderLocator;
  readonly rebuild: ReplicaRebuild;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'membersOf'>;
  /** Undefined: there are no other nodes. */
  readonly calls: PeerCalls | undefined;
  readonly clock: Clock;
  readonly reporter: RepairReporter;
  readonly slots: RepairSlots;
}

/**
 * The repair of one replica. It repeats these steps until they succeed or it is cancelled:
 *
 *  1. Probe the other replicas and choose a source. Without one, back off.
 *  2. Wait for a slot, and briefly for the leadership transfer.
 *  3. Pause the replica, and have the source open a snapshot at or after its applied index.
 *  4. Stage the snapshot in temporary tables.
 *  5. Replace the replica's state. The replica resumes, also after a failure of steps 3 to 5.
 *
 * Invariants: the applied index never decreases, and a job deletes nothing before a complete copy is on disk.
 */
export class RepairJob implements Damage {
  readonly group: GroupId;
  readonly replicaId: number;
  readonly startedMs: number;
  /** It began with an emptied replica, which may only have been behind. */
  readonly isRefill: boolean;
  file: string | undefined;
  /** Set if an operator has requested the repair. `sources` limits the nodes that may be copied. */
  request: { readonly sources: readonly string[] | undefined } | undefined;
  readonly #deps: RepairJobDependencies;
  readonly #abort = new AbortController();
  readonly #client: RepairClient;
  #state: DamagedReplica['state'];
  #reason = '';
  #lastReported: string | undefined;
  #phase: 'applying' | 'paused' | 'installing' = 'applying';

  constructor(deps: RepairJobDependencies, group: GroupId, replicaId: number) {
    this.#deps = deps;
    this.group = group;
    this.replicaId = replicaId;
    this.isRefill = deps.store.storage.snapshots.emptied.has(group);
    this.startedMs = deps.clock.monotonic();
    this.#client = new RepairClient(deps.calls, group, this.#abort.signal, deps.clock);
    this.#state = this.#candidates().length === 0 ? 'no_copy' : 'repairing';
  }

  get state(): DamagedReplica['state'] {
    return this.#state;
  }

  get isInstalling(): boolean {
    return this.#phase === 'installing';
  }

  isApplying(): boolean {
    return this.#phase === 'applying' && !this.#deps.rebuild.isHalted(this.group);
  }

  status(): DamagedReplica {
    const isEmptied = this.#deps.store.storage.snapshots.emptied.has(this.group);
    return {
      group: this.group,
      file: this.file,
      state: this.#state,
      reason: this.#reason,
      ...(isEmptied && { isEmptied }),
    };
  }

  cancel(): void {
    this.#abort.abort();
  }

  /** Resolves with the node that was copied, or with undefined if the job was cancelled first. Never rejects. */
  async run(): Promise<string | undefined> {
    const { reporter, slots } = this.#deps;
    const { signal } = this.#abort;
    for (let attempts = 0, failures = 0; !signal.aborted; attempts++) {
      let source: string | undefined;
      let delayMs = Math.min(RETRY_MIN_MS * 2 ** attempts, PROBE_INTERVAL_MAX_MS);
      try {
        source = await this.#chooseSource();
        if (source !== undefined) {
          await slots.run(signal, async (hasWaited) => {
            if (hasWaited) source = await this.#chooseSource();
            if (source !== undefined) await this.#copy(source);
          });
        }
        if (source !== undefined) return source;
      } catch (error) {
        if (signal.aborted) break;
        if (source !== undefined) this.#client.noteFailure(source);
        reporter.failed();
        this.#block('waiting', `the copy from node ${source} failed (${asNodeError(error).message})`);
        delayMs = Math.min(
          RETRY_MIN_MS * 2 ** failures++,
          error instanceof NoRoomForSnapshot ? NO_ROOM_RETRY_MAX_MS : RETRY_MAX_MS,
        );
      }
      await this.#backOff(delayMs).catch(() => {});
    }
    return undefined;
  }

  /** Ends early if the replica makes room meanwhile: the copy then fits, and the node is not ready without it. */
  async #backOff(delayMs: number): Promise<void> {
    const progress = (): string => `${this.status().isEmptied} ${this.#deps.store.position(this.group)?.index}`;
    const before = progress();
    const hasMadeRoom = (): boolean => this.status().isEmptied === true && progress() !== before;
    for (let leftMs = delayMs; leftMs > 0 && !hasMadeRoom(); leftMs -= ROOM_POLL_MS) {
      await sleep(this.#deps.clock, Math.min(leftMs, ROOM_POLL_MS), this.#abort.signal);
    }
  }

  #candidates(): readonly string[] {
    const { peers } = this.#deps;
    const sources = this.request?.sources;
    return peers
      .membersOf(this.group)
      .filter((nodeId) => nodeId !== peers.nodeId && (sources?.includes(nodeId) ?? true));
  }

  async #chooseSource(): Promise<string | undefined> {
    if (this.#deps.store.snapshots.incoming.awaitsLeader(this.group)) {
      this.#state = 'repairing';
      this.#reason = '';
      return undefined;
    }
    // The write that waits for space would take it from the copy.
    if (this.#deps.log.isBlocked && this.status().isEmptied) {
      this.#block('waiting', 'the disk is full');
      return undefined;
    }
    const choice = await this.#client.choose(this.#candidates(), this.#deps.store.position(this.group)?.index ?? 0);
    if (choice.state !== 'repairing') {
      this.#block(choice.state, choice.reason);
      return undefined;
    }
    this.#state = 'repairing';
    this.#reason = '';
    return choice.nodeId;
  }

  #block(state: 'waiting' | 'no_copy', reason: string): void {
    this.#state = state;
    this.#reason = reason;
    if (this.#lastReported !== reason) this.#deps.reporter.blocked(this.status());
    this.#lastReported = reason;
  }

  async #copy(source: string): Promise<void> {
    await this.#awaitHandover();
    this.#phase = 'paused';
    let paused: PausedReplica | undefined;
    try {
      paused = await this.#deps.rebuild.pause(this.group);
      if (paused === undefined) throw new NodeError('UNAVAILABLE', 'The local replica is not running.');
      await this.#replace(paused, source);
    } finally {
      paused?.resume();
      this.#phase = 'applying';
    }
  }

  /** A write that this node proposed as leader gets its result only if it is applied here before the pause. */
  async #awaitHandover(): Promise<void> {
    const { log, leaders, rebuild, clock } = this.#deps;
    const { signal } = this.#abort;
    const untilMs = clock.monotonic() + HANDOVER_MS;
    while (log.notLeader(this.group).leader === undefined && clock.monotonic() < untilMs) {
      await abortable(leaders.awaitChange(this.group, leaders.revision, untilMs - clock.monotonic()), signal);
    }
    if (rebuild.isHalted(this.group)) return;
    const applied = log.readBarrier(this.group).catch(() => {});
    await within(clock, HANDOVER_MS, abortable(applied, signal));
  }

  async #replace(paused: PausedReplica, source: string): Promise<void> {
    const snapshot = await this.#client.open(source, paused.appliedIndex);
    const staged = await this.#deps.store.snapshots
      .stage(this.group, this.#counted(snapshot.chunks()), 'repair')
      .finally(snapshot.close);
    if (this.#abort.signal.aborted) {
      await staged.discard();
      this.#abort.signal.throwIfAborted();
    }
    this.#phase = 'installing';
    const isReplaced = await paused.replace(snapshot.position, staged);
    if (!isReplaced) throw new NodeError('UNAVAILABLE', 'The local replica has changed meanwhile.');
  }

  async *#counted(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      this.#deps.reporter.received(chunk.length);
      yield chunk;
    }
  }
}
