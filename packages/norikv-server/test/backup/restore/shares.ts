// Compares the directories that the nodes of a plan have restored, as `norikv check` would.
import { createHash } from 'node:crypto';
import type { Clock, FileSystem } from 'nori-io';
import { AtomicFile } from '../../../src/adapters/storage/atomic-file.js';
import { workerDir } from '../../../src/adapters/storage/worker-dirs.js';
import type { KeyRow } from '../../../src/backup/key-row.js';
import { workersOf } from '../../../src/backup/restore/initial-cluster.js';
import { LiveKeys } from '../../../src/backup/restore/live-keys.js';
import type { RestorePlan } from '../../../src/backup/restore/plan.js';
import { openScratchStorage } from '../../../src/backup/restore/scratch-storage.js';
import { captureGroup } from '../../../src/core/integrity/check-hash.js';
import { GroupStateMachine } from '../../../src/core/state-machine/group-state-machine.js';
import { groupIdAt, META_GROUP } from '../../../src/domain/cluster/groups.js';
import { InheritedTable } from '../../../src/domain/dedup/inherited-table.js';
import { INHERITED_TABLE_ID } from '../../../src/ports/storage.js';

/**
 * @param disks by node ID, each with its directory at `dataDir`
 * @returns the keys of all groups that have not expired by their group's time
 * @throws Error unless each group is on exactly its planned workers, with one state, and all have one meta state
 */
export const compareShares = async (
  plan: RestorePlan,
  disks: ReadonlyMap<string, FileSystem>,
  dataDir: string,
  clock: Clock,
): Promise<KeyRow[]> => {
  const rows: KeyRow[] = [];
  const found = new Map<number, { readonly hash: string; readonly holders: string[] }>();
  /** Returns whether this is the group's first replica. */
  const add = (group: number, worker: string, hash: string): boolean => {
    const first = found.get(group) ?? { hash, holders: [] };
    if (first.hash !== hash) throw new Error(`The restored group ${group} differs on ${first.holders} and ${worker}`);
    found.set(group, first);
    return first.holders.push(worker) === 1;
  };
  for (const member of plan.members) {
    const fs = disks.get(member.id)!;
    for (const [number, worker] of workersOf(member).entries()) {
      const store = `${workerDir(dataDir, number)}/store-0`;
      add(META_GROUP, worker, (await new AtomicFile(fs, `${store}/meta`).load())!.join());
      const dirs = { tables: `${store}/tables`, incoming: `${store}/snapshots` };
      const storage = await openScratchStorage({ fs, clock }, dirs, new Map());
      const table = storage.appliedStates().get(INHERITED_TABLE_ID);
      for (const [group, state] of storage.appliedStates()) {
        if (group === INHERITED_TABLE_ID) continue;
        const machine = GroupStateMachine.fromAppliedState(group, state, table && new InheritedTable(table));
        const hasher = createHash('sha256').update(state);
        const capture = captureGroup(machine, storage);
        const { signal } = new AbortController();
        await capture.hash({ hasher, clock, bytesPerSecond: 0, signal, totals: { keys: 0, bytes: 0 } });
        capture.release();
        if (!add(group, worker, hasher.digest('hex'))) continue;
        const keys = new LiveKeys(storage.cursor(), group, machine.timeMs);
        while (keys.next()) {
          const { value, term, index, expiresAtMs } = keys.entry();
          rows.push({ key: keys.key(), value, version: { term, index }, expiresAtMs });
        }
        keys.close();
      }
      await storage.close();
    }
  }
  for (const [at, planned] of plan.groups.entries()) {
    const holders = found.get(groupIdAt(at))?.holders ?? [];
    if (holders.toSorted().join() === planned.toSorted().join()) continue;
    throw new Error(`Group ${groupIdAt(at)} is planned for ${planned}, but restored on ${holders}`);
  }
  return rows;
};
