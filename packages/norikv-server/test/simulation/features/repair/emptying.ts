// Replicas that need a snapshot which does not fit beside their keys (docs/rules.md, 25).

import type { Rng } from 'nori-testkit';
import { groupIdAt } from '../../../../src/domain/cluster/groups.js';
import { decodeRepairStep } from '../../../../src/domain/peer-calls/repair-step.js';
import { PEER_METHOD } from '../../../../src/ports/peer-calls.js';
import { placementProblem, raftStatus } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import { damageTable, listTables } from '../../cluster/table-files.js';
import { GENERAL_FAULTS } from '../../faults/faults.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';

const GROUP = groupIdAt(0);
const KEYS = Array.from({ length: 96 }, (_, i) => `bulk ${i}`);
const VALUE_BYTES = 8192;
/** What a disk has free when its replica begins to need a snapshot. */
const FREE_BYTES = 0.6 * KEYS.length * VALUE_BYTES;
/** Together they exceed that room. */
const JUNK_KEYS = Array.from({ length: 96 }, (_, i) => `junk ${i}`);
/** At this pace, a copy takes longer than the writes need to fill the spare room. */
const OVERWRITE_MS = 10;
/** A run must stay short, so that pace lasts for only so many writes after a deletion. Then this one follows. */
const FAST_WRITES = 150;
const SLOW_OVERWRITE_MS = 400;
/** What an emptied replica's log may take of the spare room, besides the entries that it was writing already. */
const SPARE_SHARE_MAX = 1 / 2;
const IN_FLIGHT_BYTES = 8 * VALUE_BYTES;
const POLL_MS = 20;
/** Without further faults, a replica must heal within this time. A failed repair waits for up to 30 s. */
const HEALING_MS = 120_000;
const USUAL_FAULTS: readonly string[] = [
  ...(['killed', 'powerLost', 'allRestarted', 'stopped', 'partitioned', 'peerLinkHeld', 'peersReset'] as const),
  ...(['slowLink', 'slowDisk', 'slowFlushes', 'jitter'] as const),
];

type Cause = 'behind' | 'corrupt' | 'full';

/**
 * Every node has a replica of the only group. In one round the largest minority falls behind the log, and in another
 * its tables are corrupted. Until they have healed, those nodes have no room for a second copy. Random faults meet the
 * exchange of reports, and one is aimed at each replica that deletes its keys.
 *
 * With `writesDuringRepair`, a caller overwrites large values until they have healed. In a third round, new keys fill
 * their disks, and are then deleted.
 */
export class Emptying {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  /** A node that is down stays as it was last seen. */
  readonly #emptied = new Set<SimulatedNode>();
  readonly #strikes: Promise<void>[] = [];
  /** Undefined outside of the rounds. */
  #cause: Cause | undefined;
  /** The victims are still healthy, but their disks must stay small. */
  #isFilling = false;
  #fastWrites = 0;

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
  }

  /** Gives every node a replica, and fills it. */
  async start(): Promise<void> {
    const sim = this.#sim;
    const command = { type: 'replicate', replicationFactor: sim.nodes.length } as const;
    await this.#write(KEYS.slice(0, 1));
    await sim.nodes[0]!.parts!.cluster.metaClient.propose(command, HEALING_MS);
    await sim.eventually(HEALING_MS, () => placementProblem(sim));
    await this.#write(KEYS);
    // A later truncation would make room for a second copy.
    await sim.eventually(HEALING_MS, async () => {
      await this.#write(KEYS.slice(0, 1));
      await Promise.all(sim.nodes.map((node) => node.flushTables()));
      return sim.nodes.some(({ service }) => service!.status().log.bytes > FREE_BYTES / 3)
        ? 'A log stays long'
        : undefined;
    });
    sim.background(this.#poll());
  }

  async run(): Promise<void> {
    const [sim, rng] = [this.#sim, this.#rng];
    const isLoaded = sim.profile.choices.emptying === 'writesDuringRepair';
    for (const cause of rng.shuffle<Cause>(['behind', 'corrupt', ...(isLoaded ? ['full' as const] : [])])) {
      this.#cause = cause;
      const victims = rng.shuffle(sim.nodes).slice(0, sim.nodes.length >> 1);
      sim.log(`${victims.map(({ nodeId }) => nodeId).join(' and ')} will be ${cause}`);
      await Promise.all(sim.nodes.map((node) => node.flushTables()));
      if (cause === 'full') await this.#fill(victims);
      else await (cause === 'behind' ? this.#leaveBehind(victims) : this.#corrupt(victims));
      const load = new AbortController();
      const overwriting = isLoaded ? this.#overwrite(load.signal) : undefined;
      if (overwriting !== undefined) sim.background(overwriting);
      for (let faults = rng.int(3); faults > 0; faults--) {
        await sim.pause(rng.int(3000));
        await GENERAL_FAULTS[rng.pick(USUAL_FAULTS)](sim, rng.fork());
      }
      do {
        await Promise.all(this.#strikes.splice(0));
        await sim.eventually(HEALING_MS, () => this.#unhealed());
      } while (this.#strikes.length > 0);
      load.abort();
      for (const { disk } of sim.nodes) disk.capacityBytes = Number.POSITIVE_INFINITY;
      if (overwriting !== undefined) await overwriting;
    }
    this.#cause = undefined;
  }

  onStarted(node: SimulatedNode): void {
    const sim = this.#sim;
    const { opened, cluster } = node.parts!;
    const { snapshots } = opened.store.storage;
    if (snapshots.emptied.has(GROUP)) sim.count('started emptied');
    const empty = snapshots.empty.bind(snapshots);
    snapshots.empty = (...args) => {
      const wasEmptied = snapshots.emptied.has(GROUP);
      const deletion = empty(...args);
      if (wasEmptied) sim.count('unapplied log deleted');
      else this.#onEmptied(node);
      return deletion;
    };
    this.#watchRoom(node);
    const calls = cluster.calls!;
    const call = calls.call.bind(calls);
    calls.call = (...args) => {
      const [, method, body] = args;
      if (method === PEER_METHOD.repair && decodeRepairStep(body).kind === 'report' && this.#rng.chance(0.2)) {
        sim.count('report requested twice');
        const repeat = () => void (node.parts?.cluster === cluster && call(...args).catch(() => {}));
        sim.clock.setTimer(this.#rng.int(5000), () => node.run(repeat));
      }
      return call(...args);
    };
    // A restart forgets the damage.
    if (sim.selfRepair!.copies.isCorrupt(node, GROUP)) void sim.selfRepair!.scrub(node);
  }

  /** Fails the run if an emptied replica's log outgrows its part of the spare room during a transfer. */
  #watchRoom(node: SimulatedNode): void {
    const sim = this.#sim;
    const { store, log } = node.parts!.opened;
    const { room } = store.snapshots.incoming;
    const admitsAppend = room.admitsAppend.bind(room);
    room.admitsAppend = (group, bytes) => {
      const isAdmitted = admitsAppend(group, bytes);
      if (!isAdmitted) sim.count('append refused for a snapshot');
      return isAdmitted;
    };
    const { snapshots } = store.storage;
    const receive = snapshots.receive.bind(snapshots);
    snapshots.receive = (group, chunks, onRoom) => {
      let bytesMax = Number.POSITIVE_INFINITY;
      const unflushedBytes = () => log.rebuild.logSpace(group).unflushedBytes;
      const noteRoom = (spareBytes: number) => {
        if (snapshots.emptied.has(group))
          bytesMax = unflushedBytes() + SPARE_SHARE_MAX * Math.max(0, spareBytes) + IN_FLIGHT_BYTES;
        onRoom?.(spareBytes);
      };
      return receive(group, chunks, noteRoom).finally(() => {
        if (node.parts?.opened.log === log && unflushedBytes() > bytesMax)
          sim.fail(new Error(`The log of the emptied replica on ${node.nodeId} outgrows the room beside its snapshot`));
      });
    };
  }

  async #overwrite(signal: AbortSignal): Promise<void> {
    const caller = this.#sim.newCaller('forwarded');
    for (let i = 0; !signal.aborted && !this.#sim.isOver; i++) {
      await caller.sendUntilDone({ kind: 'put', key: KEYS[i % 6]!, value: this.#value() });
      await this.#sim.pause(this.#fastWrites-- > 0 ? OVERWRITE_MS : SLOW_OVERWRITE_MS);
    }
  }

  /** Leaves the victims with a full disk, and with keys that the others have deleted. */
  async #fill(victims: readonly SimulatedNode[]): Promise<void> {
    const sim = this.#sim;
    this.#isFilling = true;
    await this.#shrinkDisks(victims);
    await this.#write(JUNK_KEYS);
    if (this.#rng.chance(0.5)) {
      sim.count('full and corrupt');
      for (const node of victims) await this.#damage(node);
      for (const node of victims) void sim.selfRepair!.scrub(node);
    }
    const caller = sim.newCaller('forwarded');
    for (const key of JUNK_KEYS) await caller.sendUntilDone({ kind: 'delete', key });
    this.#isFilling = false;
  }

  #value(): string {
    return Buffer.from(this.#rng.bytes(0.75 * VALUE_BYTES)).toString('base64');
  }

  /** The values do not compress, so a snapshot is as large as the data. */
  async #write(keys: readonly string[]): Promise<void> {
    const caller = this.#sim.newCaller('forwarded');
    for (const key of keys) await caller.sendUntilDone({ kind: 'put', key, value: this.#value() });
  }

  async #shrinkDisks(victims: readonly SimulatedNode[]): Promise<void> {
    for (const node of victims) {
      node.harmedAtMs = Number.POSITIVE_INFINITY;
      node.disk.capacityBytes = 2 ** 40;
      node.disk.capacityBytes += FREE_BYTES - (await node.disk.freeBytes('/'));
    }
  }

  async #leaveBehind(victims: readonly SimulatedNode[]): Promise<void> {
    const sim = this.#sim;
    const lastIndex = Math.max(...victims.map((node) => raftStatus(node, GROUP)!.lastIndex));
    for (const node of victims) node.kill(this.#rng.chance(0.5));
    await sim.eventually(HEALING_MS, async () => {
      await this.#write(new Array<string>(8).fill(KEYS[0]!));
      await Promise.all(sim.nodes.map((node) => node.flushTables()));
      const keeper = sim.nodes.find((node) => node.isUp && raftStatus(node, GROUP)!.firstIndex <= lastIndex + 1);
      return keeper && `${keeper.nodeId} does not truncate its log`;
    });
    await this.#shrinkDisks(victims);
    await Promise.all(victims.map((node) => sim.restart(node)));
  }

  async #corrupt(victims: readonly SimulatedNode[]): Promise<void> {
    const sim = this.#sim;
    for (const node of victims) {
      await this.#damage(node);
      await this.#shrinkDisks([node]);
    }
    await Promise.all(victims.map((node) => sim.selfRepair!.scrub(node)));
  }

  #damage(node: SimulatedNode): Promise<void> {
    const sim = this.#sim;
    return sim.eventually(HEALING_MS, async () => {
      const table = this.#rng.shuffle(await listTables(node.files)).find(({ groups }) => groups.includes(GROUP));
      if (table === undefined || !(await node.disk.stat(table.path))) return `${node.nodeId} has no table`;
      await damageTable(node.files, table.path, 'data flipped', this.#rng);
      sim.selfRepair!.copies.add(node, table.path, table.groups);
      return undefined;
    });
  }

  #onEmptied(node: SimulatedNode): void {
    const sim = this.#sim;
    sim.log(`${node.nodeId} deletes its keys`);
    this.#check();
    if (this.#cause === undefined) return;
    sim.count(`emptied while ${this.#cause}`);
    this.#fastWrites = FAST_WRITES;
    const strike = this.#strike(node, this.#rng.fork());
    sim.background(strike);
    this.#strikes.push(strike);
  }

  /** The short delays end within the deletion, and the long ones before or during the copy. */
  async #strike(node: SimulatedNode, rng: Rng): Promise<void> {
    const sim = this.#sim;
    await sim.pause(rng.next() * rng.pick([10, 500, 3000]));
    if (!this.#emptied.has(node)) return;
    const others = sim.nodes.filter((other) => other !== node);
    const source = others.find((other) => raftStatus(other, GROUP)?.role === 'leader') ?? rng.pick(others);
    const fault = rng.pick(['crash', 'source lost', 'one-way link', 'other fault'] as const);
    sim.log(`${fault} while ${node.nodeId} is emptied; its source is ${source.nodeId}`);
    sim.count(`${fault} while emptied`);
    if (fault === 'other fault') return GENERAL_FAULTS[rng.pick(USUAL_FAULTS)](sim, rng);
    if (fault === 'one-way link') {
      const [from, to] = rng.shuffle([node, source]);
      return sim.wires.hold(from!.nodeId, to!.nodeId, rng.range(1000, 8000));
    }
    const lost = fault === 'crash' ? node : source;
    lost.kill(rng.chance(0.5));
    // The remaining replicas must be enough.
    if (lost === source)
      await sim.eventually(HEALING_MS, () => (this.#emptied.has(node) ? this.#describe(node) : undefined));
    else await sim.pause(rng.range(50, 3000));
    await sim.restart(lost);
  }

  async #poll(): Promise<void> {
    for (; !this.#sim.isOver; await this.#sim.pause(POLL_MS)) {
      this.#check();
      // A source exports several megabytes at a time, which here is all the data.
      for (const node of this.#sim.nodes) {
        if (!this.#isFilling && Number.isFinite(node.disk.capacityBytes) && this.#isHealed(node))
          node.disk.capacityBytes = Number.POSITIVE_INFINITY;
      }
    }
  }

  #check(): void {
    const fail = (message: string) => this.#sim.fail(new Error(message));
    for (const node of this.#sim.nodes) {
      const isEmptied = node.startingParts?.opened?.store.storage.snapshots.emptied.has(GROUP);
      if (isEmptied === false) this.#emptied.delete(node);
      if (isEmptied !== true) continue;
      this.#emptied.add(node);
      const role = raftStatus(node, GROUP)?.role ?? 'follower';
      if (role !== 'follower') fail(`The emptied replica on ${node.nodeId} is a ${role}`);
      if (node.parts && node.service!.status().ready) fail(`${node.nodeId} is ready with an emptied replica`);
    }
    if (this.#emptied.size > 1)
      fail(`${[...this.#emptied].map(({ nodeId }) => nodeId).join(' and ')} are both emptied`);
  }

  #isHealed(node: SimulatedNode): boolean {
    const sim = this.#sim;
    const firstIndex = Math.max(...sim.nodes.map((node) => raftStatus(node, GROUP)?.firstIndex ?? 0));
    return (
      node.parts?.integrity.status().repair.damaged.length === 0 &&
      !sim.selfRepair!.copies.isCorrupt(node, GROUP) &&
      (raftStatus(node, GROUP)?.applied ?? 0) + 1 >= firstIndex &&
      // A full disk has moments in which it takes a write.
      !node.parts.opened.store.storage.isFull &&
      node.service!.status().ready
    );
  }

  #unhealed(): string | undefined {
    return (
      this.#sim.nodes.flatMap((node) => (this.#isHealed(node) ? [] : this.#describe(node))).join('\n') || undefined
    );
  }

  #describe({ nodeId, parts, service }: SimulatedNode): string {
    const { refusedSnapshots, repair } = parts?.integrity.status() ?? {};
    return `${nodeId} does not heal: ${JSON.stringify([service?.status().reasons, refusedSnapshots, repair?.damaged])}`;
  }
}

export const emptiedReplicas: Feature = {
  kind: 'script',
  weight: 0.3,
  needs: ['oneGroup', 'repairChecks', 'appliedLog'],
  hosts: [3, 5],
  excludes: { smallTables: 'The room on its disks is measured in its own sizes of tables' },
  configure(profile, rng) {
    const KIB = 1024;
    // The replication factor is odd.
    profile.hosts |= 1;
    const isLoaded = profile.hosts === 3 && rng.chance(0.4);
    profile.choices.emptying = isLoaded ? 'writesDuringRepair' : 'idle';
    Object.assign(profile.settings, {
      ...{ replaceAfterMs: 600_000, ballastBytes: 32 * KIB, memtableBytes: 64 * KIB, logSegmentBytes: 16 * KIB },
      snapshotBytesPerSecond: (isLoaded ? 192 : 512) * KIB,
    });
    // A compaction then needs only a small share of the data as free space.
    profile.tables = { tableBytes: 32 * KIB, l0Trigger: 2, levelBytesBase: 64 * KIB, levelRatio: 3 };
    Object.assign(profile, { keptBytesMax: 64 * KIB, historyBytes: [0, 0, 32 * KIB], restMs: 900, insertShare: 0 });
  },
  attach(sim, rng) {
    const emptying = new Emptying(sim, rng);
    sim.emptying = emptying;
    return { fill: () => emptying.start(), script: () => emptying.run() };
  },
  events: {
    common: ['emptied while behind', 'emptied while corrupt'],
    rare: [
      ...['crash', 'source lost', 'one-way link', 'other fault'].map((fault) => `${fault} while emptied`),
      ...['started emptied', 'report requested twice', 'emptied while full', 'append refused for a snapshot'],
      ...['full and corrupt', 'unapplied log deleted'],
    ],
  },
};
