import type { Clock } from 'nori-io';
import { mustHold } from 'nori-observe/invariants';
import type { KeyHasher } from 'norikv-protocol';
import { evenRanges, SHARD_COUNT } from '../../domain/cluster/groups.js';
import { ONLY_GROUP } from '../../domain/cluster/split-state.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { Logger } from '../../ports/logger.js';
import type { SplitCopy, SplitFiles } from '../../ports/split.js';
import { Router } from '../requests/router.js';
import type { GroupStateMachine } from '../state-machine/group-state-machine.js';
import type { Store } from '../store/store.js';
import { sleep, within } from '../time/waiting.js';
import { type CopyEstimate, headroomFor } from './copy-estimate.js';

const MIB = 2 ** 20;
/** How often a complete copy is checked, and a failed one begun again. */
const CHECK_INTERVAL_MS = 250;
/** Sampling takes many turns of the event loop, which on a busy node outlast the timeout of a survey. */
const SAMPLING_WAIT_MS = 500;

export interface ReplicaCopierDependencies {
  readonly store: Pick<Store, 'damage' | 'settledMachine'>;
  readonly estimate: CopyEstimate;
  readonly files: SplitFiles;
  readonly hasher: KeyHasher;
  readonly clock: Clock;
  readonly logger: Logger;
  /** The number of groups to copy the replica into. Undefined: no copy is wanted. */
  readonly wantedGroups: () => number | undefined;
  /** While it is true, the files of the copy may be the only tree of the new groups, and must stay. */
  readonly isSealed: () => boolean;
  /** The disk cannot hold the copy, which is about to be discarded. */
  readonly onNoRoom: (reason: string) => void;
}

export interface ReplicaCopy {
  readonly tree: SplitCopy;
  readonly groupCount: number;
  /** A snapshot or a repair replaces the state machine, and writes keys that the copy does not see. */
  readonly machine: GroupStateMachine;
}

/**
 * Keeps a copy of the local replica for as long as a split is in progress (split-coordinator.ts). `SplitCopy` copies
 * the keys; this class decides when a copy begins, and when it is discarded.
 *
 * Until the replica is sealed, nothing depends on the copy, and nothing records how far it has come. So after a
 * restart, a failed write or an installed snapshot, the copier deletes it and starts over. Once the replica is sealed,
 * the split may commit at any moment, and the copy must stay.
 */
export class ReplicaCopier {
  readonly #deps: ReplicaCopierDependencies;
  readonly #closed = new AbortController();
  #copy: ReplicaCopy | undefined;
  #running: Promise<void> | undefined;
  #isWoken = false;
  /** Why the last copy failed. Empty once another has made progress. */
  failure = '';

  constructor(deps: ReplicaCopierDependencies) {
    this.#deps = deps;
  }

  /** The copy, if it is of the replica's present state. It may be incomplete. */
  get copy(): ReplicaCopy | undefined {
    return this.#copy?.machine === this.#deps.store.settledMachine(ONLY_GROUP) ? this.#copy : undefined;
  }

  /** Why the disk cannot hold the rest of the copy. Undefined if it can, or if the first samples are late. */
  async lackOfRoom(): Promise<string | undefined> {
    const { estimate, files, clock, wantedGroups } = this.#deps;
    if (this.copy === undefined) await within(clock, SAMPLING_WAIT_MS, estimate.refresh(wantedGroups()));
    if (!estimate.isSampled) return undefined;
    const freeBytes = await files.freeBytes();
    const tree = this.copy?.tree;
    // A copy that has begun is discarded only if it cannot end, so it needs less of a margin.
    const neededBytes = tree ? estimate.remainingBytes(tree) + headroomFor(estimate.bytes) / 2 : estimate.roomBytes;
    if (freeBytes >= neededBytes) return undefined;
    if (tree) estimate.learnFrom(tree);
    return (
      `The copy of its data needs ${Math.ceil(estimate.roomBytes / MIB)} MiB, and its disk has ` +
      `${Math.floor((freeBytes + (tree?.writtenBytes ?? 0)) / MIB)} MiB free for it. Free some space, or enlarge the disk.`
    );
  }

  /** Starts or discards the copy, as `wantedGroups` says now. */
  wake(): void {
    this.#isWoken = true;
    this.#running ??= this.#run().finally(() => {
      this.#running = undefined;
      if (this.#isWoken && !this.#closed.signal.aborted) this.wake();
    });
  }

  async close(): Promise<void> {
    this.#closed.abort();
    await this.#running;
  }

  async #run(): Promise<void> {
    const { files, logger, wantedGroups, isSealed } = this.#deps;
    do {
      this.#isWoken = false;
      try {
        if (isSealed() || this.#closed.signal.aborted) return;
        await files.removeCopy();
        const groupCount = wantedGroups();
        if (groupCount === undefined) return;
        await this.#keepCopy(groupCount);
      } catch (error) {
        const { message } = asNodeError(error);
        if (message !== this.failure) logger.warn({}, `The copy for the split has failed. ${message}`);
        this.failure = message;
        if (wantedGroups() === undefined) return;
      }
    } while (await this.#pause());
  }

  /** Returns, or throws, when the copy is of no further use. It is closed then. */
  async #keepCopy(groupCount: number): Promise<void> {
    const { store, files, hasher, wantedGroups, isSealed } = this.#deps;
    // Each copy would get as far as the bad block, and its progress would hide the failure of the last one.
    const corrupt = store.damage.of(ONLY_GROUP)?.file;
    if (corrupt !== undefined) {
      throw new NodeError('CORRUPTION', `Table ${corrupt} is corrupt. Await its repair, or run norikv split --cancel.`);
    }
    if (store.settledMachine(ONLY_GROUP) === undefined) return;
    await this.#deps.estimate.refresh(groupCount);
    await this.#requireRoom();
    const router = new Router(hasher, evenRanges(SHARD_COUNT, groupCount));
    const tree = await files.openCopy((key) => router.groupOf(key));
    try {
      const machine = store.settledMachine(ONLY_GROUP);
      if (machine === undefined) return;
      globalThis.NORI_CHECKS && mustHold('no copy begins while the replica is sealed', !isSealed(), machine.index);
      this.#copy = { tree, groupCount, machine };
      while (!this.#closed.signal.aborted) {
        if (!isSealed()) {
          if (this.copy === undefined || wantedGroups() !== groupCount) return;
          tree.check();
          await this.#requireRoom();
        }
        if (tree.isComplete) await this.#pause();
        else await tree.advance();
        this.failure = '';
      }
    } finally {
      this.#copy = undefined;
      await tree.close();
    }
  }

  async #requireRoom(): Promise<void> {
    const reason = await this.lackOfRoom();
    if (reason === undefined || this.#deps.isSealed()) return;
    this.#deps.onNoRoom(reason);
    throw new NodeError('RESOURCE_EXHAUSTED', reason);
  }

  /** @returns false once the copier is closed */
  #pause(): Promise<boolean> {
    return sleep(this.#deps.clock, CHECK_INTERVAL_MS, this.#closed.signal).then(
      () => true,
      () => false,
    );
  }
}
