import { expect, test } from 'vitest';
import type { ArchivedGroup, Backup } from '../../../src/backup/repository/backup.js';
import { explainSnapshots, planSnapshots } from '../../../src/backup/take/snapshot-policy.js';
import { groupIdAt } from '../../../src/domain/cluster/groups.js';

const MIB = 1024 * 1024;
const GROUPS = Array.from({ length: 24 }, (_, at) => groupIdAt(at));

/** Plans after a backup whose first groups have these sizes. */
const plan = (sizes: readonly Partial<ArchivedGroup>[], bytesMax = Number.POSITIVE_INFINITY) => {
  const groups = new Map(
    GROUPS.map((group, at) => [group, { snapshotBytes: 0, logBytes: 0, logPieces: 0, ...sizes[at] }]),
  );
  const previous = { kind: 'incremental', groups, groupCount: groups.size } as unknown as Backup;
  return planSnapshots(previous, GROUPS, { isFull: false, bytesMax });
};

test('a log is replaced once it outgrows its snapshot, unless it is small', () => {
  const planned = plan([
    { snapshotBytes: 100 * MIB, logBytes: 99 * MIB },
    { snapshotBytes: 100 * MIB, logBytes: 101 * MIB },
    { snapshotBytes: 100, logBytes: 10 * MIB },
    { snapshotBytes: 100, logBytes: 12 * MIB },
  ]);
  expect(Object.fromEntries(planned)).toEqual({ 2: 'log-size', 4: 'log-size' });
});

test('a larger group may have more pieces, up to a limit', () => {
  const planned = plan([
    { snapshotBytes: MIB, logPieces: 4096 },
    { snapshotBytes: MIB, logPieces: 4097 },
    { snapshotBytes: 1024 * MIB, logPieces: 8000 },
    { snapshotBytes: 100_000 * MIB, logPieces: 70_000 },
  ]);
  expect(Object.fromEntries(planned)).toEqual({ 2: 'log-pieces', 4: 'log-pieces' });
});

test('a budget defers the least urgent snapshots, but never all', () => {
  const sizes = [110, 400, 200].map((logMib) => ({ snapshotBytes: 100 * MIB, logBytes: logMib * MIB }));
  expect([...plan(sizes, 250 * MIB).keys()]).toEqual([2, 3]);
  expect([...plan(sizes, 1).keys()]).toEqual([2]);
});

test('the explanation has one line for both kinds of long log', () => {
  const snapshots = plan([{ logBytes: 50 * MIB }, { logPieces: 5000 }]).set(GROUPS[5]!, 'compacted');
  expect(explainSnapshots(snapshots, 24)).toEqual([
    expect.stringMatching(/^Took snapshots of 2 of 24 Raft groups: their archived logs/),
    expect.stringMatching(/^Took snapshots of 1 of 24 Raft groups: .*history-mb/),
  ]);
});
