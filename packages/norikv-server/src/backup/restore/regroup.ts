import { loadKeyHasher } from 'norikv-protocol';
import { GroupTableWriter } from '../../adapters/storage/group-table-writer.js';
import type { LsmStorage } from '../../adapters/storage/lsm-storage.js';
import { sampleRegrouping } from '../../adapters/storage/regrouped-size.js';
import { removeTree } from '../../adapters/storage/remove-tree.js';
import { Router } from '../../core/requests/router.js';
import { GroupStateMachine } from '../../core/state-machine/group-state-machine.js';
import { sleep } from '../../core/time/waiting.js';
import { asGroupId, evenRanges, type GroupId, SHARD_COUNT } from '../../domain/cluster/groups.js';
import { dedupLimitsFor } from '../../domain/dedup/dedup-limits.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import { inMib } from '../../domain/snapshot-room.js';
import type { Backup } from '../repository/backup.js';
import { archivedBytes } from './archived-groups.js';
import { GroupReplay, type ReplayOptions } from './group-replay.js';
import type { LiveKeys } from './live-keys.js';
import { moveTablesInto } from './scratch-storage.js';

/** A round takes further source groups until it has this much of the backup. */
const ROUND_BYTES = 32 * 1024 * 1024;
/** Each writer has an open file and a buffer of 256 KiB. */
const WRITERS_MAX = 48;
/** After this much, a pass lets signal handlers and progress reports run. */
const SLICE_BYTES = 4 * 1024 * 1024;
/** What a key costs in a slice besides its bytes. */
const KEY_COST_BYTES = 128;

/** New groups, and all groups of the backup that share a shard with them. Both descend. */
interface Round {
  readonly targets: GroupId[];
  readonly sources: Set<GroupId>;
}

/**
 * Rewrites the keys of a backup for another number of groups. A stored key begins with its group, so each key moves.
 *
 *  1. Divide the wanted new groups into rounds, which need few source groups each.
 *  2. For each round, replay its sources in a temporary storage.
 *  3. Merge their live keys into one ascending stream, and append each key to the tables of its new group. A pass
 *     writes a limited number of groups, so a source that splits into more is read several times.
 *  4. Ingest the tables, and delete the temporary storage.
 *
 * Every key is written once and never compacted. Memory depends on the numbers of groups, not on the data.
 */
export class Regrouping {
  readonly #backup: Backup;
  readonly #groupCount: number;
  readonly #groupOfShard: Uint16Array;
  /** By new group. */
  readonly #sourcesOf = new Map<GroupId, Set<GroupId>>();
  readonly #rounds: Round[] = [];

  /** @param targets the new groups to write, ascending */
  constructor(backup: Backup, groupCount: number, targets: readonly GroupId[]) {
    this.#backup = backup;
    this.#groupCount = groupCount;
    this.#groupOfShard = evenRanges(SHARD_COUNT, groupCount);
    for (const target of targets.toReversed()) this.#sourcesOf.set(target, new Set());
    for (let shard = SHARD_COUNT - 1; shard >= 0; shard--) {
      this.#sourcesOf.get(asGroupId(this.#groupOfShard[shard]!))?.add(asGroupId(backup.groupOfShard[shard]!));
    }
    for (const [target, sources] of this.#sourcesOf) this.#addToRound(target, sources);
  }

  #addToRound(target: GroupId, sources: ReadonlySet<GroupId>): void {
    let round = this.#rounds.at(-1);
    const isCovered = [...sources].every((source) => round?.sources.has(source));
    if (round === undefined || (!isCovered && archivedBytes(this.#backup, round.sources) >= ROUND_BYTES)) {
      round = { targets: [], sources: new Set() };
      this.#rounds.push(round);
    }
    round.targets.push(target);
    for (const source of sources) round.sources.add(source);
  }

  /** The bytes of the backup that each round reads and stores temporarily. Two rounds can share a source. */
  get roundBytes(): number[] {
    return this.#rounds.map(({ sources }) => archivedBytes(this.#backup, sources));
  }

  /**
   * Writes the keys of each new group to its storage, and returns the groups' states. They have no position yet.
   * @param nowMs the same for all replicas, since it can decide which keys have expired
   */
  async run(
    options: ReplayOptions,
    storageOf: (target: GroupId) => LsmStorage,
    tempDir: string,
    nowMs: number,
  ): Promise<GroupStateMachine[]> {
    const { fs } = options;
    const router = new Router(await loadKeyHasher(), this.#groupOfShard);
    const targetsPerPass = Math.min(WRITERS_MAX, Math.ceil(this.#groupCount / this.#backup.groupCount));
    const machines: GroupStateMachine[] = [];
    for (const { targets, sources } of this.#rounds) {
      const dirs = { tables: `${tempDir}/tables`, incoming: `${tempDir}/incoming` };
      const replay = await GroupReplay.run(options, dirs, [...sources]);
      try {
        await this.#checkRoom(options, replay.storage, { targets, sources }, router, tempDir);
        const { compression } = replay.storage;
        const paths = new Map<LsmStorage, string[]>();
        for (let at = 0; at < targets.length; at += targetsPerPass) {
          const passTargets = targets.slice(at, at + targetsPerPass);
          const keysOf = (source: GroupId): LiveKeys => replay.liveKeys(source, nowMs);
          for (const [target, tables] of await this.#pass(
            { ...options, compression },
            keysOf,
            router,
            passTargets,
            dirs.incoming,
          )) {
            paths.set(storageOf(target), [...(paths.get(storageOf(target)) ?? []), ...tables]);
          }
        }
        for (const [storage, tables] of paths) await moveTablesInto(storage, fs, tables);
      } finally {
        await replay.storage.close().catch(() => {});
      }
      await removeTree(fs, tempDir);
      for (const target of targets) {
        const timesMs = [...this.#sourcesOf.get(target)!].map((source) => replay.machines.get(source)!.timeMs);
        machines.push(GroupStateMachine.regrouped(target, dedupLimitsFor(this.#groupCount), Math.max(...timesMs)));
      }
    }
    return machines;
  }

  /** The backup's size does not show how well the keys compress in more groups. Fails before the disk is filled. */
  async #checkRoom(
    { fs, clock }: ReplayOptions,
    storage: LsmStorage,
    { targets, sources }: Round,
    router: Router,
    dir: string,
  ): Promise<void> {
    const groupCount = Math.ceil(this.#groupCount / this.#backup.groupCount);
    if (groupCount === 1) return;
    const freeBytes = await fs.freeBytes(dir);
    let neededBytes = 0;
    for (const source of sources) {
      const shards = this.#groupOfShard.filter((_, shard) => this.#backup.groupOfShard[shard] === source);
      const share = shards.filter((target) => targets.includes(asGroupId(target))).length / shards.length;
      const bytes = share * storage.uncompressedBytes(source);
      // Sampling is not worth its time if the keys fit easily without compression.
      const ratios =
        2 * sources.size * bytes < freeBytes
          ? [1]
          : await sampleRegrouping(storage, source, { groupCount, groupOf: (key) => router.groupOf(key) }, clock);
      neededBytes += (bytes * ratios.reduce((sum, ratio) => sum + ratio)) / ratios.length;
    }
    if (neededBytes <= freeBytes) return;
    throw new Error(
      `In ${this.#groupCount} Raft groups the keys compress less well, and need at least another ` +
        `${inMib(neededBytes - freeBytes)}. Free some space, or restore with --replication-groups ${this.#backup.groupCount}.`,
    );
  }

  /** Writes the tables of some new groups to `dir`, and returns their paths. */
  async #pass(
    { fs, clock, signal, compression = 'none' }: ReplayOptions,
    keysOf: (source: GroupId) => LiveKeys,
    router: Router,
    targets: readonly GroupId[],
    dir: string,
  ): Promise<Map<GroupId, readonly string[]>> {
    const writers = new Map(targets.map((target) => [target, new GroupTableWriter(fs, dir, target, compression)]));
    const sources = new Set(targets.flatMap((target) => [...this.#sourcesOf.get(target)!]));
    const inputs = [...sources].map(keysOf);
    try {
      let sliceBytes = 0;
      for (const input of merged(inputs)) {
        const key = input.key();
        const entry = input.entry();
        writers.get(router.groupOf(key))?.add(key, entry);
        sliceBytes += KEY_COST_BYTES + entry.value.length;
        if (sliceBytes < SLICE_BYTES) continue;
        sliceBytes = 0;
        await sleep(clock, 0);
        signal?.throwIfAborted();
      }
      return new Map(Array.from(writers, ([target, writer]) => [target, writer.finish()]));
    } finally {
      for (const input of inputs) input.close();
      for (const writer of writers.values()) await writer.abandon();
    }
  }
}

/** Yields the input that is at the smallest key, until all are exhausted. No two inputs have the same key. */
function* merged(inputs: readonly LiveKeys[]): Generator<LiveKeys, void> {
  const descending = inputs.filter((input) => input.next()).sort((a, b) => compareKeys(b.key(), a.key()));
  for (let input = descending.pop(); input !== undefined; input = descending.pop()) {
    yield input;
    if (!input.next()) continue;
    let low = 0;
    let high = descending.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (compareKeys(descending[middle]!.key(), input.key()) > 0) low = middle + 1;
      else high = middle;
    }
    descending.splice(low, 0, input);
  }
}
