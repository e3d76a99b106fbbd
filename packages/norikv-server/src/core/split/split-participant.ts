import type { Clock } from 'nori-io';
import { mustAscend, mustHold } from 'nori-observe/invariants';
import type { KeyHasher } from 'norikv-protocol';
import { META_GROUP } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { ONLY_GROUP } from '../../domain/cluster/split-state.js';
import type { Version } from '../../domain/kv/version.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import { FAILOVER_MS, SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { Logger } from '../../ports/logger.js';
import type { PausedReplica, ReplicaRebuild } from '../../ports/replica-rebuild.js';
import type { SplitFiles, SplitMember, SplitReadiness, SurveyOptions } from '../../ports/split.js';
import type { MetaClient } from '../meta/meta-client.js';
import type { MetaGroup } from '../meta/meta-group.js';
import type { ControllableLog } from '../placement/placement-reconciler.js';
import type { Store } from '../store/store.js';
import { sleep, within } from '../time/waiting.js';
import type { WatchService } from '../watch/watch-service.js';
import type { CopyEstimate } from './copy-estimate.js';
import { commitDecidedParts, encodeDedupTable, newAppliedStates } from './new-groups.js';
import { ReplicaCopier } from './replica-copier.js';

const RETRY_MS = 200;
/** How long the last survey waits for the copy's flush. With `RETRY_MS`, it must stay below the survey's timeout. */
const FLUSH_WAIT_MS = 500;
/** How long the held writes wait for watches that are behind. */
export const WATCHES_WAIT_MS = 1_000;

/** How long replicas stay sealed without a commit. Later attempts wait longer, because a disk may just be slow. */
export const sealTimeoutMs = (failedAttempts: number): number => FAILOVER_MS * Math.min(1 + failedAttempts / 2, 4);

export interface SplitParticipantDependencies {
  readonly nodeId: MemberId;
  readonly store: Store;
  readonly log: Pick<ControllableLog, 'control' | 'readBarrier'>;
  readonly rebuild: Pick<ReplicaRebuild, 'pause'>;
  readonly meta: Pick<MetaGroup, 'state' | 'whenSaved'>;
  readonly client: Pick<MetaClient, 'propose'>;
  readonly files: SplitFiles;
  readonly estimate: CopyEstimate;
  readonly watches: Pick<WatchService, 'flush'>;
  readonly hasher: KeyHasher;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Why the node could not start again. Undefined if it could. */
  readonly restartObstacle: () => string | undefined;
  /** Set if the node was sealed when it last stopped. Its replica has then been opened paused. */
  readonly storedSeal: { readonly attempt: number; readonly pause: Pick<PausedReplica, 'resume'> } | undefined;
}

interface Seal {
  readonly attempt: number;
  /** Aborted when the attempt has ended, or the node closes. */
  readonly ended: AbortController;
  /** Resolves once the replica applies no entries. Undefined: the node has no replica. */
  readonly paused: Promise<Pick<PausedReplica, 'resume'> | undefined>;
  /** Resolves once the copy and the seal are durable. */
  readonly stored: Promise<Version>;
}

/**
 * After the commit: whether the member had a replica of the old group. The nodes of the old replicas have the first
 * replicas of the new groups.
 */
const hadReplica = ({ meta, nodeId }: SplitParticipantDependencies): boolean => {
  const { replicas, initialReplicas } = meta.state.descriptorOf(ONLY_GROUP)!;
  return replicas.some((replica) => replica.nodeId === nodeId && initialReplicas.includes(replica.replicaId));
};

const notNow = (message: string): NodeError => new NodeError('UNAVAILABLE', message);

/**
 * One member's side of a split. split-coordinator.ts has the overview.
 *
 * Every replica builds the new groups from its own keys, so all must stop at the same entry. It is not enough that the
 * leader stops proposing: it may be replaced, and a write that its successor acknowledged would be missing from the
 * copies. So each replica *seals* itself: it applies no entries and serves no reads, also after a crash, until the meta
 * group has decided the attempt. It still votes and stores entries, so the group continues at once after an abort.
 *
 * For example, three replicas seal at index 100, and report that. A leader may still commit entry 101, but nobody
 * applies it, so it is neither acknowledged nor read, and its client retries it in the new groups. If one replica had
 * applied it first, that one would report 101, and the attempt would be aborted.
 *
 *  1. While the meta state has a split in progress, the {@link ReplicaCopier} keeps a copy of the replica.
 *  2. `seal` passes a read barrier, and then stops applying. Without the barrier, replicas that have restarted could
 *     agree on an entry below one that they had applied and acknowledged before.
 *  3. It makes the copy durable, with the new groups' initial state. It then records the seal in the node's identity
 *     file, so that a restart finds the replica sealed. Only then does `report` respond.
 *  4. After a timeout it proposes to abort the attempt. It never resumes by itself: the commit may be in the meta
 *     group's log already.
 *  5. It resumes when the meta state shows that the attempt has ended. After a commit it stays sealed, and the node
 *     restarts.
 */
export class SplitParticipant implements SplitMember {
  readonly #deps: SplitParticipantDependencies;
  readonly #copier: ReplicaCopier;
  readonly #closed = new AbortController();
  #seal: Seal | undefined;
  #unsealing: Promise<void> | undefined;

  constructor(deps: SplitParticipantDependencies) {
    this.#deps = deps;
    this.#copier = new ReplicaCopier({
      ...deps,
      wantedGroups: () => {
        const { phase, groupCount } = deps.meta.state.split;
        return phase === 'copying' && this.#hasReplica ? groupCount : undefined;
      },
      isSealed: () => this.isSealed,
      onNoRoom: (reason) =>
        void this.#abort(deps.meta.state.split.attempt, `Node ${deps.nodeId}: ${reason}`, { isFinal: true }),
    });
    const { storedSeal } = deps;
    if (storedSeal === undefined) return;
    // The copy is not reopened, so this process cannot report. It proposes an abort, in case nothing is decided.
    const stored = Promise.reject(notNow('The node has restarted.'));
    const paused = Promise.resolve(storedSeal.pause);
    this.#keepSealed({ attempt: storedSeal.attempt, ended: new AbortController(), paused, stored });
  }

  get #hasReplica(): boolean {
    const { meta, nodeId } = this.#deps;
    return meta.state.descriptorOf(ONLY_GROUP)?.replicas.some((replica) => replica.nodeId === nodeId) === true;
  }

  /** Call it at the start, and after each change of the meta state. */
  onMetaChange(): void {
    const { phase, attempt } = this.#deps.meta.state.split;
    globalThis.NORI_CHECKS &&
      phase === 'done' &&
      mustHold(
        'a split commits only while every replica is sealed',
        this.#seal !== undefined || !hadReplica(this.#deps),
        attempt,
      );
    if (phase === 'done' || this.#closed.signal.aborted) return;
    if (this.#seal === undefined) this.#copier.wake();
    else if (attempt > this.#seal.attempt) this.#unsealing ??= this.#unseal(this.#seal);
  }

  async survey(options?: SurveyOptions): Promise<SplitReadiness> {
    const { store, log, clock, meta, restartObstacle } = this.#deps;
    const blocked = restartObstacle();
    const cannotStart = blocked && `It could not start again: ${blocked}`;
    if (!this.#hasReplica) return { obstacle: cannotStart ?? '', copiedBytes: 0, totalBytes: 0, isReady: true };
    const failure = meta.state.split.phase === 'copying' ? this.#copier.failure : '';
    const obstacle = cannotStart ?? this.#replicaObstacle() ?? (await this.#copier.lackOfRoom()) ?? failure;
    const totalBytes = Math.ceil(this.#deps.estimate.bytes);
    const tree = this.#copier.copy?.tree;
    if (tree?.isComplete !== true) {
      return { obstacle, copiedBytes: Math.floor(totalBytes * (tree?.copiedShare ?? 0)), totalBytes, isReady: false };
    }
    // If the flush is slow, the attempt begins anyway. The rest is flushed while the replica is sealed, which lengthens
    // the pause.
    const flushed = options?.isLast ? within(clock, FLUSH_WAIT_MS, tree.prepareStore()) : Promise.resolve();
    // A throttled storage is in a short pause most of the time, so only a stall that lasts delays the attempt.
    const writable = flushed.then(() => store.storage.whenWritable());
    // A replica that is far behind would keep the others sealed while it catches up.
    const barrier = Promise.all([log.readBarrier(ONLY_GROUP), writable])
      // The wait also ends if the copy fails, and an attempt would then pause the clients in vain.
      .then(() => tree.check())
      .then(
        () => true,
        () => false,
      );
    const isReady = (await within(clock, FLUSH_WAIT_MS + RETRY_MS, barrier)) === true;
    return { obstacle, copiedBytes: totalBytes, totalBytes, isReady };
  }

  #replicaObstacle(): string | undefined {
    const { store, log } = this.#deps;
    if (log.control(ONLY_GROUP)?.isDamaged) return 'Its replica is damaged. Wait until it has been repaired.';
    return store.refusal;
  }

  async flushWatches({ index }: Version): Promise<void> {
    await within(this.#deps.clock, WATCHES_WAIT_MS, this.#deps.watches.flush(index));
  }

  async seal(attempt: number): Promise<void> {
    if (this.#seal === undefined) this.#beginSeal(attempt);
    await this.#sealOf(attempt).paused;
  }

  async report(attempt: number): Promise<Version> {
    return this.#sealOf(attempt).stored;
  }

  get isSealed(): boolean {
    return this.#seal !== undefined;
  }

  #sealOf(attempt: number): Seal {
    if (this.#seal?.attempt !== attempt) throw notNow('The replica is not sealed in that attempt.');
    return this.#seal;
  }

  #beginSeal(attempt: number): void {
    const { meta, log, rebuild } = this.#deps;
    const { split } = meta.state;
    const { copy } = this.#copier;
    if (split.phase !== 'copying' || split.attempt !== attempt) throw notNow('The node does not know that attempt.');
    if (copy?.tree.isComplete !== true || copy.groupCount !== split.groupCount) throw notNow('The copy is incomplete.');
    const obstacle = this.#closed.signal.aborted ? 'The node is stopping.' : this.#replicaObstacle();
    if (obstacle !== undefined) throw notNow(obstacle);
    const ended = new AbortController();
    const paused = log.readBarrier(ONLY_GROUP).then(() => rebuild.pause(ONLY_GROUP));
    const stored = paused.then((pause) => {
      if (pause === undefined || this.#copier.copy !== copy) throw notNow('The replica has been replaced.');
      return this.#persist(attempt, ended.signal);
    });
    this.#keepSealed({ attempt, ended, paused, stored });
  }

  async #persist(attempt: number, signal: AbortSignal): Promise<Version> {
    const { meta, files, clock } = this.#deps;
    const { tree, machine, groupCount } = this.#copier.copy!;
    const { term, index } = machine;
    commitDecidedParts(machine, tree);
    const table = await encodeDedupTable(machine, () => sleep(clock, 0, signal));
    await tree.store(newAppliedStates(machine, groupCount, table));
    // An older release ignores seals, but refuses to start if the saved meta state contains a split. So that state is
    // saved first, and a downgrade cannot unseal the replica.
    await meta.whenSaved(attempt, signal);
    await files.saveSeal(attempt);
    globalThis.NORI_CHECKS &&
      mustHold('a sealed replica applies nothing', machine.index === index, machine.index, index);
    return { term, index };
  }

  #keepSealed(seal: Seal): void {
    globalThis.NORI_CHECKS && mustHold('a replica has one seal at a time', this.#seal === undefined, seal.attempt);
    this.#seal = seal;
    void this.#abortWhenDue(seal);
  }

  /** The coordinator may be gone, so each sealed replica makes sure that the attempt ends. */
  async #abortWhenDue({ attempt, ended: { signal }, stored }: Seal): Promise<void> {
    const { nodeId, meta, clock } = this.#deps;
    const timeoutMs = sealTimeoutMs(meta.state.split.failedAttempts);
    try {
      const due = sleep(clock, timeoutMs, signal).then(() => `The replicas were sealed for ${timeoutMs} ms in vain.`);
      const failed = stored.then(
        () => due,
        (error: unknown) => `Node ${nodeId}: ${asNodeError(error).message}`,
      );
      const reason = await Promise.race([due, failed]);
      // The end of the attempt aborts the sleep.
      for (;;) {
        await this.#abort(attempt, reason, { isFinal: false });
        await sleep(clock, RETRY_MS, signal);
      }
    } catch {
      // The attempt has ended.
    }
  }

  /** With `isFinal`, the split stops instead of beginning another attempt. */
  async #abort(attempt: number, reason: string, { isFinal }: { readonly isFinal: boolean }): Promise<void> {
    const { client, log } = this.#deps;
    try {
      await client.propose({ type: 'abort-split', attempt, reason, isFinal }, SLOW_FAILOVER_MS);
      // A read barrier makes the meta leader send heartbeats now, which tell all members the outcome.
      await log.readBarrier(META_GROUP);
    } catch {
      // The caller tries again.
    }
  }

  async #unseal({ ended, paused, stored }: Seal): Promise<void> {
    const { files, meta, logger } = this.#deps;
    globalThis.NORI_CHECKS &&
      mustAscend('only the meta group unseals a replica', this.#seal!.attempt + 1, meta.state.split.attempt);
    ended.abort();
    // The replica must not write to the copy while that is being made durable.
    await stored.catch(() => {});
    (await paused.catch(() => undefined))?.resume();
    logger.warn({}, `An attempt to split has ended, and the Raft group serves again. ${meta.state.split.reason}`);
    // If this fails, the leftover seal only pauses the replica after a restart, until the node sees the abort again.
    await files.saveSeal(undefined).catch(() => {});
    this.#seal = undefined;
    this.#unsealing = undefined;
    this.onMetaChange();
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#seal?.ended.abort();
    await this.#copier.close();
  }

  /** Call it after the log has closed, which ends a read barrier. Resolves when nothing writes to the files. */
  async settled(): Promise<void> {
    await this.#seal?.stored.catch(() => {});
    await this.#unsealing;
  }
}
