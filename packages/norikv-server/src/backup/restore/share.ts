import { evenRanges, type GroupId, groupIndexOf, SHARD_COUNT } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { Backup } from '../repository/backup.js';
import { allGroups, archivedBytes } from './archived-groups.js';
import type { RestorePlan } from './plan.js';
import { Regrouping } from './regroup.js';

/** Space that must be free beside the data, for compactions and for the node's log. Less for a small share. */
const HEADROOM_BYTES_MAX = 128 * 1024 * 1024;

/** What a share's keys take in the new groups, by their origin in the backup. */
export interface ShareSize {
  readonly snapshotBytes: number;
  readonly logBytes: number;
}

/** The groups of a plan that one node restores, and what that takes. */
export class Share {
  /** Ascending. */
  readonly groups: readonly GroupId[];
  /** Undefined if the new cluster assigns the shards as the backup's cluster did. */
  readonly regrouping: Regrouping | undefined;
  readonly #backup: Backup;
  readonly #plan: RestorePlan;
  /** The groups of the backup that have a shard of the share, with the part of their shards that is in it. */
  readonly #sources = new Map<GroupId, number>();

  constructor(backup: Backup, plan: RestorePlan, workers: readonly MemberId[]) {
    this.#backup = backup;
    this.#plan = plan;
    const groupCount = plan.groups.length;
    this.groups = workers.flatMap((id) => this.groupsOf(id)).sort((a, b) => a - b);
    const groupOfShard = evenRanges(SHARD_COUNT, groupCount);
    const keepsLayout = groupOfShard.every((group, shard) => group === backup.groupOfShard[shard]);
    this.regrouping = keepsLayout ? undefined : new Regrouping(backup, groupCount, this.groups);
    const own = new Set<number>(this.groups);
    for (const source of backup.groups.keys()) {
      const targets = groupOfShard.filter((_, shard) => backup.groupOfShard[shard] === source);
      const shards = targets.filter((target) => own.has(target)).length;
      if (shards > 0) this.#sources.set(source, shards / targets.length);
    }
  }

  groupsOf(worker: MemberId): GroupId[] {
    const { groups } = this.#plan;
    return allGroups(groups.length).filter((group) => groups[groupIndexOf(group)]!.includes(worker));
  }

  /** The groups of the backup that the share is made of. */
  get sourceGroups(): GroupId[] {
    return [...this.#sources.keys()];
  }

  /** Without the homes of prepared transactions, which only the replay finds. */
  get readBytes(): number {
    return (
      this.regrouping?.roundBytes.reduce((sum, bytes) => sum + bytes, 0) ?? archivedBytes(this.#backup, this.groups)
    );
  }

  /**
   * An estimate of the most disk space that the restore takes, from the backup's sizes alone. A regrouping can take
   * several times as much (measure-share.ts).
   */
  get neededBytes(): number {
    return this.neededBytesFor({ snapshotBytes: 0, logBytes: 0 });
  }

  /** Never less than {@link neededBytes}, without which a restore does not begin. */
  neededBytesFor(measured: ShareSize): number {
    const backup = this.#backup;
    let dataBytes = 0;
    let logBytes = 0;
    for (const [source, part] of this.#sources) {
      dataBytes += part * archivedBytes(backup, [source]);
      logBytes += part * backup.groups.get(source)!.logBytes;
    }
    dataBytes = Math.max(dataBytes, measured.snapshotBytes + measured.logBytes);
    logBytes = Math.max(logBytes, measured.logBytes);
    const roundBytes = Math.max(0, ...(this.regrouping?.roundBytes ?? []));
    // The homes of prepared transactions in other shares are replayed one at a time.
    const others = [...backup.groups.keys()].filter((group) => !this.#sources.has(group));
    const homeBytes = Math.max(0, ...others.map((group) => archivedBytes(backup, [group])));
    return Math.ceil(dataBytes + roundBytes + homeBytes + Math.min(HEADROOM_BYTES_MAX, logBytes + dataBytes / 4));
  }
}
