// The health checks for damaged and diverged replicas.
import { describeGroups } from '../../domain/cluster/groups.js';
import { inMib } from '../../domain/snapshot-room.js';
import type { DamagedReplica, IntegrityStatus } from '../../ports/integrity.js';
import type { Condition } from './condition.js';

/** A repair takes seconds, so it would otherwise pass unnoticed, and with it a failing disk. */
const REPAIR_NOTICE_MS = 3_600_000;

const groupsOf = (replicas: readonly DamagedReplica[]): string => describeGroups(replicas.map(({ group }) => group));

const corruptTables = (replicas: readonly DamagedReplica[]): string => {
  const [first, ...others] = new Set(replicas.flatMap(({ file }) => file ?? []));
  if (first === undefined) return '';
  return ` Corrupt: ${first}${others.length === 0 ? '' : ` and ${others.length} more`}.`;
};

const beingRepaired = ({ repair }: IntegrityStatus, isEmptied: boolean): Condition[] => {
  const replicas = repair.damaged.filter((each) => each.state !== 'no_copy' && (each.isEmptied ?? false) === isEmptied);
  if (replicas.length === 0) return [];
  const waiting = replicas.find(({ state }) => state === 'waiting');
  return [
    {
      code: isEmptied ? 'REPLICA_EMPTIED' : 'REPLICA_DAMAGED',
      subject: '',
      isCritical: false,
      message: isEmptied
        ? `This node has deleted its data of ${groupsOf(replicas)} to make room for a snapshot.`
        : `The data of ${groupsOf(replicas)} is damaged on this node.${corruptTables(replicas)}`,
      advice:
        waiting === undefined
          ? 'The node is rebuilding it from other replicas. Do not stop another node meanwhile.'
          : `The repair is waiting: ${waiting.reason}. Do not stop another node meanwhile.`,
    },
  ];
};

const withoutCopy = (replicas: readonly DamagedReplica[]): Condition[] =>
  replicas.length === 0
    ? []
    : [
        {
          code: 'NO_INTACT_REPLICA',
          subject: '',
          isCritical: true,
          message:
            `The data of ${groupsOf(replicas)} is damaged on this node, and no intact replica exists.` +
            corruptTables(replicas),
          advice:
            'Some keys cannot be read. Keep the data directories. ' +
            'Save the readable keys with `norikv export --salvage`, or restore a backup with `norikv restore`.',
        },
      ];

const withoutRoom = ({ refusedSnapshots = [] }: IntegrityStatus): Condition[] =>
  refusedSnapshots.slice(0, 1).map(({ neededBytes, reason }) => ({
    code: 'SNAPSHOT_NO_ROOM',
    subject: '',
    isCritical: false,
    message:
      `This node needs a snapshot of ${describeGroups(refusedSnapshots.map(({ group }) => group))}, ` +
      `but has no room for it. ${reason}`,
    advice:
      `If this lasts, enlarge this node's disk until ${inMib(neededBytes)} are free. ` +
      'Keep its data directory, and do not stop another node meanwhile.',
  }));

const diverged = ({ check }: IntegrityStatus): Condition[] =>
  check.diverged.length === 0
    ? []
    : [
        {
          code: 'REPLICA_DIVERGED',
          subject: '',
          isCritical: true,
          message: `The data of ${describeGroups(check.diverged)} on this node differs from that of other replicas.`,
          advice:
            'Reads may return wrong values. Run `norikv check --repair`, which rebuilds a replica that differs from a ' +
            'majority. If this node differs in the meta group (0), replace the node instead.',
        },
      ];

const recentlyRepaired = ({ repair }: IntegrityStatus, nowMs: number): Condition[] => {
  const { damaged, repaired, lastRepairedAtMs } = repair;
  if (damaged.length > 0 || lastRepairedAtMs === undefined || nowMs - lastRepairedAtMs > REPAIR_NOTICE_MS) return [];
  return [
    {
      code: 'REPLICA_REPAIRED',
      subject: '',
      isCritical: false,
      message: `Damaged replicas were rebuilt on this node: ${repaired} since its start, the last within the hour.`,
      advice: "No data was lost. Check the host's disk and memory, and replace the node if this recurs.",
    },
  ];
};

export const integrityConditions = (status: IntegrityStatus, nowMs: number): Condition[] => [
  ...withoutCopy(status.repair.damaged.filter(({ state }) => state === 'no_copy')),
  ...diverged(status),
  ...withoutRoom(status),
  ...beingRepaired(status, false),
  ...beingRepaired(status, true),
  ...recentlyRepaired(status, nowMs),
];
