// Stores with real Raft logs and tables on simulated disks, connected in memory and run in virtual time.

import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { noopMeter } from 'nori-observe';
import { MemoryNodeNetwork, type PeerTransport } from 'nori-raft';
import { VirtualClock } from 'nori-testkit';
import type { GroupId } from '../../src/domain/cluster/groups.js';
import type { MemoryLimits } from '../../src/domain/memory-limits.js';
import type { NodeError } from '../../src/domain/node-error.js';
import { silentLogger } from '../../src/ports/logger.js';
import type { Placement } from '../../src/ports/placement.js';
import { type OpenedStore, openStore, type StoreSettings } from '../../src/wiring/store.js';
import { AT_BASE_LEVEL } from './fixture.js';
import { localTime } from './local-time.js';

export const MIB = 1024 * 1024;

/** A write, and its outcome once it has one. */
export interface TrackedWrite {
  outcome: 'pending' | 'written' | NodeError['code'];
}

export class StoreCluster {
  /** Overrides the settings of the nodes that start from now on. */
  settings: Partial<StoreSettings> = {};
  memoryLimits: MemoryLimits | undefined;
  readonly clock = new VirtualClock();
  readonly network = new MemoryNodeNetwork({ schedule: (deliver) => void this.clock.setTimer(1, deliver) });
  /** Bytes per second of entries and snapshots that reach a node from each other node. Default: no limit. */
  readonly bandwidths = new Map<string, number>();
  readonly #nodes = new Map<string, OpenedStore>();
  readonly #disks = new Map<string, MemoryFileSystem>();
  readonly #membersOf: (group: GroupId) => readonly string[];
  readonly #voterCount: number;

  /**
   * @param membersOf the nodes of a group; the first leads it
   * @param voterCount how many of them begin as voters; the others begin as learners
   */
  constructor(membersOf: (group: GroupId) => readonly string[], voterCount = Number.POSITIVE_INFINITY) {
    this.#voterCount = voterCount;
    this.#membersOf = membersOf;
  }

  node(nodeId: string): OpenedStore {
    return this.#nodes.get(nodeId)!;
  }

  disk(nodeId: string): MemoryFileSystem {
    return this.#disks.get(nodeId)!;
  }

  async start(...nodeIds: readonly string[]): Promise<void> {
    for (const nodeId of nodeIds) this.#nodes.set(nodeId, await this.complete(this.#open(nodeId)));
  }

  /** Kills a node, and starts it again on its disk. */
  async restart(nodeId: string, fs = this.disk(nodeId).kill()): Promise<void> {
    await this.complete(this.node(nodeId).store.close({ flush: false }));
    this.#nodes.set(nodeId, await this.complete(this.#open(nodeId, fs)));
  }

  async #open(nodeId: string, fs = new MemoryFileSystem()): Promise<OpenedStore> {
    this.#disks.set(nodeId, fs);
    for (const dir of ['/raft', '/tables']) await fs.mkdir(dir);
    const settings: StoreSettings = {
      nodeId,
      clusterId: '00112233445566778899aabbccddeeff',
      raftDir: '/raft',
      tablesDir: '/tables',
      snapshotsDir: '/snapshots',
      memtableBytes: 256 * MIB,
      blockCacheBytes: MIB,
      logSegmentBytes: 8 * MIB,
      anchorsPath: '/tables/time-anchors',
      ballastPath: '/ballast',
      ballastBytes: 0,
      fsync: 'batch',
      hasGroupPerShard: false,
      ...this.settings,
    };
    const random = (): number => 0.5;
    return openStore(
      settings,
      {
        fs,
        clock: this.clock,
        time: localTime(this.clock),
        meter: noopMeter,
        logger: silentLogger,
        random,
        executor: inlineExecutor(fs),
        memoryLimits: this.memoryLimits,
      },
      {
        transport: () => this.#transport(nodeId),
        placement: this.#placement(nodeId),
        onLeadersChanged: () => {},
        baseLevel: AT_BASE_LEVEL,
        keepLogMs: 300_000,
      },
    );
  }

  #placement(nodeId: string): Placement {
    return {
      expectedLeader: (group) => this.#membersOf(group)[0],
      clientAddressOf: () => undefined,
      replicaOf: (group) => {
        const hosts = this.#membersOf(group);
        if (!hosts.includes(nodeId)) return undefined;
        const peers = new Map(hosts.map((host, i) => [i + 1, host]));
        const replicaId = hosts.indexOf(nodeId) + 1;
        const learners = [...peers.keys()];
        const voters = learners.splice(0, this.#voterCount);
        return { replicaId, voters, learners, peers, preferredLeader: 1, bootstrap: true };
      },
    };
  }

  #transport(nodeId: string): PeerTransport {
    const inner = this.network.transport(nodeId);
    const links = new Map<string, { freeAtMs: number; bytes: number }>();
    return {
      ...inner,
      queuedBytes: (to, lane) => inner.queuedBytes(to, lane) + (lane === 'bulk' ? (links.get(to)?.bytes ?? 0) : 0),
      send: (to, lane, frame) => {
        const bandwidth = this.bandwidths.get(to);
        if (bandwidth === undefined || lane !== 'bulk') return inner.send(to, lane, frame);
        const link = links.get(to) ?? { freeAtMs: 0, bytes: 0 };
        links.set(to, link);
        const nowMs = this.clock.monotonic();
        link.freeAtMs = Math.max(link.freeAtMs, nowMs) + (1000 * frame.length) / bandwidth;
        link.bytes += frame.length;
        this.clock.setTimer(link.freeAtMs - nowMs, () => {
          link.bytes -= frame.length;
          inner.send(to, lane, frame);
        });
        return true;
      },
    };
  }

  /** Writes to a group on the node that should lead it. */
  put(group: GroupId, value: Uint8Array, deadlineMs = Number.POSITIVE_INFINITY, key = Uint8Array.of(1)): TrackedWrite {
    const write: TrackedWrite = { outcome: 'pending' };
    this.node(this.#membersOf(group)[0]!).store.writes.write(group, {
      operations: [{ kind: 'put', key, value, ttlMs: 0, ifAbsent: false, ifVersion: undefined, tag: 0 }],
      identity: undefined,
      deadlineMs,
      cancelled: false,
      sink: {
        value: () => {},
        absent: () => {},
        written: () => {
          write.outcome = 'written';
        },
        failed: (_tag, { code }) => {
          write.outcome = code;
        },
      },
    });
    return write;
  }

  async pass(ms: number): Promise<void> {
    await this.clock.advanceAsync(ms);
  }

  /** Advances time until the work has settled. */
  async complete<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const done = (): void => {
      isDone = true;
    };
    work.then(done, done);
    while (!isDone) await this.pass(10);
    return work;
  }

  async close(): Promise<void> {
    await this.complete(Promise.all(Array.from(this.#nodes.values(), ({ store }) => store.close({ flush: false }))));
  }
}
