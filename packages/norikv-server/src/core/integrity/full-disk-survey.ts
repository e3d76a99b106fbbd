import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { roomForSnapshot } from '../../domain/snapshot-room.js';
import type { ReplicaRebuild } from '../../ports/replica-rebuild.js';
import type { Store } from '../store/store.js';
import type { SnapshotSizes } from './snapshot-sizes.js';

/** A compaction or a truncation of the log often ends a shortage within this time. */
const PATIENCE_MS = 3_000;
const INTERVAL_MS = 5_000;
/** A snapshot must be this much smaller than the replica. Otherwise the disk would be full again at once. */
const SIZE_SHARE_MAX = 0.8;
/** The ballast returns only beside this multiple of its size. */
const BALLAST_FACTOR = 1.5;

export interface FullDiskSurveyDependencies {
  readonly store: Pick<Store, 'activeGroups' | 'storage'>;
  readonly rebuild: Pick<ReplicaRebuild, 'logSpace'>;
  readonly sizes: Pick<SnapshotSizes, 'of'>;
  readonly clock: Clock;
}

interface Sizes {
  readonly group: GroupId;
  /** Its tables, its unflushed entries, and its share of those that wait for space. */
  readonly localBytes: number;
  readonly snapshotBytes: number;
}

const shrinks = ({ localBytes, snapshotBytes }: Omit<Sizes, 'group'>): boolean =>
  snapshotBytes < SIZE_SHARE_MAX * localBytes;

const totalOf = (all: readonly Sizes[]): Omit<Sizes, 'group'> => ({
  localBytes: all.reduce((sum, { localBytes }) => sum + localBytes, 0),
  snapshotBytes: all.reduce((sum, { snapshotBytes }) => sum + snapshotBytes, 0),
});

/**
 * Finds the replicas whose replacement would cure a full disk.
 *
 * A follower frees space only by applying deletes in log order, flushing them and compacting, and each step needs space
 * first. For example, its disk fills at entry 900, and an operator deletes most keys in entry 1,000. The follower can
 * never store entry 901. Its leader still has that entry, and hears nothing from a node whose log is blocked, so it
 * sends no snapshot. The follower must therefore find out by itself that the other replicas have become smaller.
 *
 *  1. While the disk stays full, ask for the size of one group's snapshot at a time, in turn.
 *  2. If that is much smaller than the local replica, ask for all of them.
 *  3. If they are much smaller together, and fit, those replicas are to be replaced. `ReplicaEmptier` does that.
 */
export class FullDiskSurvey {
  /** The groups to empty while room is short, in order, each with the space that its snapshot needs. */
  plan: Map<GroupId, number> = new Map();
  readonly #deps: FullDiskSurveyDependencies;
  /** Undefined while there is room. */
  #dueMs: number | undefined;
  #turn = 0;

  constructor(deps: FullDiskSurveyDependencies) {
    this.#deps = deps;
  }

  /** Call it about once a second while the disk is full or an emptied replica has no room, and once afterwards. */
  async update({ isShort }: { readonly isShort: boolean }): Promise<void> {
    const { clock } = this.#deps;
    if (!isShort) {
      this.#dueMs = undefined;
      this.plan = new Map();
      return;
    }
    this.#dueMs ??= clock.monotonic() + PATIENCE_MS;
    if (clock.monotonic() < this.#dueMs) return;
    this.plan = await this.#survey();
    this.#dueMs = clock.monotonic() + INTERVAL_MS * Math.max(1, this.plan.size / 4);
  }

  async #survey(): Promise<Map<GroupId, number>> {
    const { store, rebuild } = this.#deps;
    const { emptied } = store.storage.snapshots;
    const groups = [...store.activeGroups()];
    const kept = groups.filter((group) => !emptied.has(group));
    if (kept.length === 0) return new Map();
    const first = await this.#sizesOf(kept[this.#turn++ % kept.length]!);
    if (first === undefined || (emptied.size === 0 && !shrinks(first))) return new Map();
    const all: Sizes[] = [];
    for (const group of groups) all.push((await this.#sizesOf(group)) ?? { group, localBytes: 0, snapshotBytes: 0 });
    const freeBytes = await store.storage.freeBytes();
    const { retainedBytes, unstoredBytes, ballastBytes } = rebuild.logSpace(first.group);
    const { localBytes, snapshotBytes } = totalOf(all);
    const neededBytes = Math.max(roomForSnapshot(snapshotBytes) + ballastBytes, BALLAST_FACTOR * ballastBytes);
    if (freeBytes + retainedBytes + localBytes - unstoredBytes < neededBytes) return new Map();
    const planned = all.filter((each) => each.localBytes > 0 && !emptied.has(each.group));
    // The tables of an emptied replica may stay until the groups that share them are emptied too.
    if (!shrinks(totalOf(all)) && !shrinks(totalOf(planned))) return new Map();
    planned.sort((a, b) => Number(shrinks(b)) - Number(shrinks(a)));
    return new Map(planned.map(({ group, snapshotBytes }) => [group, roomForSnapshot(snapshotBytes)]));
  }

  async #sizesOf(group: GroupId): Promise<Sizes | undefined> {
    const { store, rebuild, sizes } = this.#deps;
    const snapshotBytes = await sizes.of(group);
    if (snapshotBytes === undefined) return undefined;
    const { groupBytes } = await store.storage.snapshots.spaceOf(group);
    const { unflushedBytes, unstoredBytes } = rebuild.logSpace(group);
    const localBytes = groupBytes + unflushedBytes + unstoredBytes / [...store.activeGroups()].length;
    return { group, localBytes, snapshotBytes };
  }
}
