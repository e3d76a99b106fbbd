// A model of what a cluster offers to a backup, with faults at chosen moments. All replicas of a group share one log,
// and differ in how much of it they have. The cluster simulation runs the same code against real nodes.
import { type Clock, crc32c } from 'nori-io';
import { evenRanges, type GroupId, groupIdAt, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { UserTable } from '../../../src/domain/users/user-table.js';
import {
  type BackupNode,
  type BackupSource,
  type Cut,
  type LogEntry,
  type LogPosition,
  type LogSlice,
  type ReservationRequest,
  type ReservationResult,
  SESSION_IDLE_MS,
} from '../../../src/ports/backup.js';
import { snapshotOf } from '../repository/archive.js';

const LATENCY_MS = 1;

interface Session {
  usedMs: number;
  readonly reservations: Map<GroupId, { afterIndex: number; snapshot?: Uint8Array | undefined }>;
}

export class ModelNode {
  state: 'up' | 'down' | 'frozen' = 'up';
  /** The entries at the end of each log that it lacks. */
  lag = 0;
  /** A method whose calls never return. */
  hangsIn: string | undefined;
  /** The last entry of each log that it has discarded. */
  readonly compacted = new Map<GroupId, number>();
  readonly sessions = new Map<string, Session>();
  snapshotBytesRead = 0;
  clientP99Ms = 0;
  isEncrypted = false;

  constructor(readonly id: string) {}
}

export class ModelCluster implements BackupSource {
  clusterId = 'c1'.repeat(16);
  users = UserTable.EMPTY.encode();
  snapshotBytes = 100_000;
  hasQuorum = true;
  nodes = ['n1', 'n2', 'n3'].map((id) => new ModelNode(id));
  /** By group index: the nodes that report a replica. Default: all. */
  placement: readonly (readonly string[])[] | undefined;
  readonly logs = new Map<GroupId, LogEntry[]>();
  readonly cuts: Cut[] = [];
  readonly recorded: number[] = [];
  /** Runs before each call, and may throw. */
  beforeCall: (method: string, node: ModelNode | undefined) => void = () => {};
  readonly #clock: Clock;
  readonly #groupOfShard: Uint16Array;
  #writes = 0;

  constructor(clock: Clock, groupCount: number) {
    this.#clock = clock;
    this.#groupOfShard = evenRanges(SHARD_COUNT, groupCount);
    for (let at = 0; at < groupCount; at++) this.logs.set(groupIdAt(at), []);
    this.write();
  }

  /** Appends entries to every group, each with other data. */
  write(count = 1, bytes = 20): void {
    for (const log of this.logs.values()) {
      for (let n = 0; n < count; n++) {
        log.push({ term: 1, index: log.length + 1, data: new Uint8Array(Buffer.alloc(bytes, `${++this.#writes},`)) });
      }
    }
  }

  /** Discards all entries that no session has reserved. */
  compact(nodes = this.nodes): void {
    for (const node of nodes) {
      this.#expire(node);
      for (const [group, log] of this.logs) {
        const held = Array.from(
          node.sessions.values(),
          ({ reservations }) => reservations.get(group)?.afterIndex ?? log.length,
        );
        node.compacted.set(group, Math.min(log.length - node.lag, ...held));
      }
    }
  }

  /** Depends on all entries up to `index`. */
  snapshotAt(group: GroupId, index: number): Uint8Array {
    const entries = this.logs.get(group)!.slice(0, index);
    return snapshotOf(
      Buffer.alloc(this.snapshotBytes - 8, `${group}/${crc32c(Buffer.concat(entries.map(({ data }) => data)))};`),
    );
  }

  layout() {
    return this.#call('layout', undefined, () => ({
      nodeId: 'n1',
      clusterId: this.clusterId,
      featureLevel: 1,
      groupOfShard: this.#groupOfShard,
      groupCount: this.logs.size,
      members: this.nodes.map(({ id }) => id),
    }));
  }

  startGroups() {
    return this.#call('startGroups', undefined, () => {});
  }

  cut() {
    return this.#call('cut', undefined, () => {
      if (!this.hasQuorum) throw new NodeError('QUORUM_UNAVAILABLE', 'Raft group 1 has no quorum.');
      const positions = new Map(Array.from(this.logs, ([group, log]) => [group, positionOf(log.at(-1)!)]));
      this.cuts.push({ timeMs: this.#clock.now(), positions, users: this.users, featureLevel: 1 });
      return this.cuts.at(-1)!;
    });
  }

  recordBackup(timeMs: number) {
    return this.#call('recordBackup', undefined, () => void this.recorded.push(timeMs));
  }

  node(nodeId: string): BackupNode {
    const node = this.nodes.find(({ id }) => id === nodeId)!;
    const inSession = <T>(method: string, id: string, use: (reservations: Session['reservations']) => T): Promise<T> =>
      this.#call(method, node, () => {
        this.#expire(node);
        const reservations = node.sessions.get(id)?.reservations ?? new Map();
        const result = use(reservations);
        if (reservations.size > 0) node.sessions.set(id, { usedMs: this.#clock.monotonic(), reservations });
        else node.sessions.delete(id);
        return result;
      });
    return {
      survey: () =>
        this.#call('survey', node, () => ({
          replicas: [...this.logs.keys()]
            .filter((_, at) => this.placement?.[at]?.includes(nodeId) ?? true)
            .map((group) => {
              const last = this.#lastOf(node, group);
              const { snapshotBytes } = this;
              return { group, isLeader: false, isVoter: true, appliedIndex: last.index, last, snapshotBytes };
            }),
          epoch: 1,
          isEncrypted: node.isEncrypted,
          placement: new Map(),
          initialPlacement: new Map(),
          metaVoters: [],
          connected: [],
          users: this.users,
          isFenced: false,
          clientP99Ms: node.clientP99Ms,
        })),
      setFence: () => Promise.reject(new Error('A backup must not set a fence.')),
      reserve: (id, requests) =>
        inSession('reserve', id, (reservations) => requests.map((each) => this.#reserve(node, reservations, each))),
      readLogs: (id, ranges, bytesMax) =>
        inSession('readLogs', id, (reservations) => {
          let bytes = 0;
          return ranges.map(({ group, afterIndex, through }): LogSlice => {
            const reason = this.#refusalOf(node, group, afterIndex, through);
            if (reason !== undefined) return { kind: 'refused', reason };
            if (reservations.has(group)) reservations.get(group)!.afterIndex = afterIndex;
            const entries: LogEntry[] = [];
            for (let at = afterIndex; at < through.index && bytes < bytesMax; at++) {
              entries.push(this.logs.get(group)![at]!);
              bytes += entries.at(-1)!.data.length;
            }
            return { kind: 'entries', entries };
          });
        }),
      readSnapshot: (id, { group, offset, bytesMax }) =>
        inSession('readSnapshot', id, (reservations) => {
          const chunk = reservations.get(group)?.snapshot?.subarray(offset, offset + bytesMax);
          node.snapshotBytesRead += chunk?.length ?? 0;
          return chunk;
        }),
      closeSnapshots: (id, groups) =>
        inSession('closeSnapshots', id, (reservations) => {
          for (const group of groups) if (reservations.has(group)) reservations.get(group)!.snapshot = undefined;
        }),
      renew: (id) => inSession('renew', id, () => {}),
      release: (id) => inSession('release', id, (reservations) => reservations.clear()),
    };
  }

  #reserve(
    node: ModelNode,
    reservations: Session['reservations'],
    { group, after }: ReservationRequest,
  ): ReservationResult {
    if (after === undefined) {
      const position = this.#lastOf(node, group);
      reservations.set(group, { afterIndex: position.index, snapshot: this.snapshotAt(group, position.index) });
      const checksum = this.#checksumAt(node, group, position);
      return { kind: 'snapshot', position, checksum, approximateBytes: this.snapshotBytes };
    }
    const reason = this.#refusalOf(node, group, after.index, after);
    if (reason !== undefined) return { kind: 'refused', reason };
    reservations.set(group, { afterIndex: after.index });
    return { kind: 'log', checksum: this.#checksumAt(node, group, after) };
  }

  #checksumAt(node: ModelNode, group: GroupId, { index }: LogPosition): number | undefined {
    return index > (node.compacted.get(group) ?? 0) ? crc32c(this.logs.get(group)![index - 1]!.data) : undefined;
  }

  #refusalOf(node: ModelNode, group: GroupId, afterIndex: number, through: LogPosition) {
    if (afterIndex < (node.compacted.get(group) ?? 0)) return 'compacted';
    if (through.index > this.#lastOf(node, group).index) return 'behind';
    return this.logs.get(group)![through.index - 1]!.term === through.term ? undefined : 'diverged';
  }

  #lastOf(node: ModelNode, group: GroupId): LogPosition {
    const log = this.logs.get(group)!;
    return positionOf(log[Math.max(0, log.length - 1 - node.lag)]!);
  }

  #expire({ sessions }: ModelNode): void {
    for (const [id, { usedMs }] of sessions)
      if (this.#clock.monotonic() - usedMs > SESSION_IDLE_MS) sessions.delete(id);
  }

  async #call<T>(method: string, node: ModelNode | undefined, respond: () => T): Promise<T> {
    await new Promise<void>((resolve) => this.#clock.setTimer(LATENCY_MS, resolve));
    this.beforeCall(method, node);
    if (node?.state === 'frozen' || node?.hangsIn === method) await new Promise(() => {});
    if (node?.state === 'down') throw new NodeError('UNAVAILABLE', `Node ${node.id} cannot be reached.`);
    return respond();
  }
}

const positionOf = ({ term, index }: LogPosition): LogPosition => ({ term, index });
