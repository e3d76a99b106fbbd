// Surveys and backups as plain data, for the tests of planning.
import type { ClusterSurvey } from '../../../src/backup/recover/survey.js';
import type { Backup } from '../../../src/backup/repository/backup.js';
import { evenRanges, groupIdAt } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { UserTable } from '../../../src/domain/users/user-table.js';
import type { LogPosition, NodeSurvey, ReplicaSurvey } from '../../../src/ports/backup.js';

export const at = (term: number, index: number): LogPosition => ({ term, index });

export const replica = (group: number, last: LogPosition, more: Partial<ReplicaSurvey> = {}): ReplicaSurvey => ({
  group: groupIdAt(group - 1),
  isLeader: false,
  isVoter: true,
  appliedIndex: last.index,
  last,
  snapshotBytes: 1024,
  ...more,
});

/** Each letter is a node: `placed('abc', 'bcd')` has two groups. A dot is an initial replica that has moved. */
export const placed = (...groups: string[]): NodeSurvey['placement'] =>
  new Map(groups.map((hosts, index) => [groupIdAt(index), [...hosts].map((id) => (id === '.' ? '' : id))]));

/** The survey of a cluster whose members are the letters of `members`. Those not in `survivors` do not respond. */
export const surveyOf = (
  members: string,
  placement: NodeSurvey['placement'],
  survivors: Readonly<Record<string, Partial<NodeSurvey>>>,
): ClusterSurvey => {
  const common = { replicas: [], epoch: 7, placement, initialPlacement: placement, metaVoters: [...members] };
  const rest = { connected: [], users: UserTable.EMPTY.encode(), isFenced: false };
  const down = [...members].filter((id) => !(id in survivors));
  return {
    layout: {
      nodeId: Object.keys(survivors)[0]!,
      clusterId: 'c1'.repeat(16),
      featureLevel: 3,
      groupOfShard: evenRanges(1024, placement.size),
      groupCount: placement.size,
      members: [...members],
    },
    survivors: new Map(Object.entries(survivors).map(([id, own]) => [id, { ...common, ...rest, ...own }])),
    failures: new Map(down.map((id) => [id, new NodeError('UNAVAILABLE', `Node ${id} cannot be reached.`)])),
  };
};

export const backupAt = (positions: readonly LogPosition[], users = UserTable.EMPTY.encode()): Backup => ({
  ...{ id: 'b3', timeMs: Date.UTC(2026, 2, 1), kind: 'full', addedBytes: 0, clusterId: 'c1'.repeat(16) },
  ...{ featureLevel: 3, groupOfShard: evenRanges(1024, positions.length), groupCount: positions.length, users },
  groups: new Map(
    positions.map((position, index) => [
      groupIdAt(index),
      { position, checksum: undefined, snapshotPosition: position, snapshotBytes: 1, logBytes: 0, logPieces: 0 },
    ]),
  ),
});

/** An encoded table with this many users, and so with this revision. */
export const usersAt = (revision: number): Uint8Array => {
  let table = UserTable.EMPTY;
  while (table.revision < revision) {
    const change = { kind: 'add', name: `u${table.revision}`, isAdmin: false, grants: [], tokens: [] } as const;
    table = table.apply({ expectedRevision: table.revision, changeId: table.revision + 1, change }) as UserTable;
  }
  return table.encode();
};
