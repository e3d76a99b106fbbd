// The oracles of an ageing cluster. No bound depends on the cluster's age.
import { GroupStateMachine } from '../../../../src/core/state-machine/group-state-machine.js';
import { type GroupId, META_GROUP } from '../../../../src/domain/cluster/groups.js';
import { startOf } from '../../../../src/ports/expiry-index.js';
import { dataGroups, raftStatus, storedLines } from '../../cluster/replicas.js';
import { DATA_DIR, type SimulatedNode } from '../../cluster/simulated-node.js';
import { AGEING_DIVISOR } from '../../limits/ageing-patches.js';
import type { Simulation } from '../../runner/simulation.js';

const KIB = 1024;
const CATCH_UP_MS = 30_000;
const FLUSH_MS = 10_000;
const REPLAY_ENTRIES_MAX = 250_000 / AGEING_DIVISOR;
/** A table stores about this much beside an entry's key and value. */
const ENTRY_BYTES = 16;
/** A disk may hold twice the live bytes, plus the log's history and newest segments, and the tables of metadata. */
const OVERHEAD_BYTES = 256 * KIB;
const TABLES_MAX = 24;
const FILES_MAX = 60;

interface FileSize {
  readonly path: string;
  readonly bytes: number;
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0);

const filesBelow = async (node: SimulatedNode, path: string): Promise<FileSize[]> => {
  const stat = await node.disk.stat(path);
  if (stat?.kind !== 'directory') return stat === undefined ? [] : [{ path, bytes: stat.sizeBytes }];
  const names = await node.disk.readdir(path);
  return (await Promise.all(names.map((name) => filesBelow(node, `${path}/${name}`)))).flat();
};

const bytesOf = (files: readonly FileSize[], part = ''): number =>
  sum(files.map(({ path, bytes }) => (path.includes(part) ? bytes : 0)));

const appliedIndex = (node: SimulatedNode, group: GroupId): number =>
  node.parts!.opened.store.position(group)?.index ?? 0;

/** The index after which a restart would replay the group. */
const flushedIndex = (node: SimulatedNode, group: GroupId): number => {
  const state = node.parts!.opened.store.storage.appliedStates().get(group);
  return state === undefined ? 0 : GroupStateMachine.fromAppliedState(group, state).index;
};

const logEntries = (node: SimulatedNode, group: GroupId): number => {
  const status = raftStatus(node, group);
  return status === undefined ? 0 : status.lastIndex + 1 - status.firstIndex;
};

/** By name: the size of a table of metadata on a node, and its bound. */
const metadataOf = async (sim: Simulation, node: SimulatedNode): Promise<Record<string, [number, number]>> => {
  const { opened, cluster } = node.parts!;
  const { storage } = opened.store;
  const groups = dataGroups(sim);
  const files = await filesBelow(node, DATA_DIR);
  const all = Number.MAX_SAFE_INTEGER;
  const truncated = (group: GroupId): number => raftStatus(node, group)!.firstIndex - 1;
  const effects = await Promise.all(groups.map((group) => storage.effects.read(group, 0, truncated(group))));
  const indexes = await Promise.all(groups.map((group) => storage.expiryIndex.read(group, startOf(1), all, all)));
  const sessions = groups.map((group) => opened.store.settledMachine(group)?.dedup.clientCount ?? 0);
  const report = node.clusterReport.nodes.find(({ nodeId }) => nodeId === node.nodeId)!.report!;
  return {
    'deduplication sessions': [sum(sessions), 10],
    'bytes of applied states': [sum([...storage.appliedStates().values()].map(({ length }) => length)), 12 * KIB],
    'bytes of time anchors': [bytesOf(files, '/time-anchors'), KIB],
    'effect records of truncated entries': [sum(effects.map(({ size }) => size)), 0],
    'entries of the expiry index': [sum(indexes.map(({ entries }) => entries.length)), 30],
    'bytes of the manifest': [bytesOf(files, '/MANIFEST'), 40 * KIB],
    'entries of the meta log': [logEntries(node, META_GROUP), 30],
    'entries of the data logs': [sum(groups.map((group) => logEntries(node, group))), 750],
    'bytes of the meta state': [cluster.meta.state.encode().length, 4 * KIB],
    'events in its history': [report.incidents.length, 10],
    'samples in its history': [report.history.length, 80],
    'metric series': [node.metricSeries, 400],
    // An SDK has a connection, and one more for an upgraded pipeline.
    sockets: [
      [...sim.shared.net.sockets].filter(({ process }) => process.name === node.host).length,
      10 + 2 * sim.callers.filter(({ kind }) => kind === 'sdk').length,
    ],
  };
};

/** All methods need every node to be up. */
export class AgeingBounds {
  readonly #sim: Simulation;

  constructor(sim: Simulation) {
    this.#sim = sim;
  }

  /** What a crash would leave to replay now. */
  checkUnflushed(): void {
    for (const node of this.#sim.nodes) {
      const entries = sum(dataGroups(this.#sim).map((group) => appliedIndex(node, group) - flushedIndex(node, group)));
      if (entries > REPLAY_ENTRIES_MAX) throw new Error(`${node.nodeId} would replay ${entries} entries after a crash`);
    }
  }

  /** What the node's start has replayed. */
  checkReplay({ nodeId, parts, failure }: SimulatedNode): void {
    if (parts === undefined) throw new Error(`${nodeId} does not start: ${failure?.message}`);
    const { entriesReplayed } = parts.opened.report;
    if (entriesReplayed > REPLAY_ENTRIES_MAX) throw new Error(`${nodeId} has replayed ${entriesReplayed} entries`);
    this.#sim.count('replay checked');
  }

  /** @returns a check, for hours later, that a crash would not replay any entry that is applied now */
  async expectFlush(): Promise<() => Promise<void>> {
    const sim = this.#sim;
    await this.#catchUp();
    const applied = sim.nodes.flatMap((node) =>
      dataGroups(sim).map((group) => ({ node, group, index: appliedIndex(node, group) })),
    );
    return () =>
      sim.eventually(FLUSH_MS, () => {
        const old = applied.find(({ node, group, index }) => flushedIndex(node, group) < index);
        return old && `${old.node.nodeId} would replay entry ${old.index} of group ${old.group}, which is days old`;
      });
  }

  /** @returns a check that no node has changed its disk meanwhile */
  expectNoWrites(): () => void {
    const { nodes } = this.#sim;
    const before = nodes.map(({ disk }) => disk.stats().mutations);
    return () => {
      for (const [at, { nodeId, disk }] of nodes.entries()) {
        const writes = disk.stats().mutations - before[at]!;
        if (writes > 0) throw new Error(`${nodeId} has changed its disk ${writes} times while it was idle`);
      }
      this.#sim.count('idle without writes');
    };
  }

  /** The bytes and files of every disk must fall within their bounds in time. */
  async checkDisks(withinMs: number): Promise<void> {
    const sim = this.#sim;
    await this.#catchUp();
    for (const node of sim.nodes) await sim.eventually(withinMs, () => this.#diskProblem(node));
  }

  async #diskProblem(node: SimulatedNode): Promise<string | undefined> {
    const files = await filesBelow(node, DATA_DIR);
    const tables = files.filter(({ path }) => path.endsWith('.sst')).length;
    const live = this.#liveCells().map(([key, { value }]) => key.length + value.length + ENTRY_BYTES);
    if (tables > TABLES_MAX || files.length > FILES_MAX) {
      return `${node.nodeId} has ${files.length} files, of which ${tables} are tables`;
    }
    if (bytesOf(files) <= 2 * sum(live) + OVERHEAD_BYTES) return undefined;
    const parts = `${bytesOf(files, '/tables/')} bytes of tables and ${bytesOf(files, '/raft/')} of log`;
    return `${node.nodeId} has ${parts} for ${sum(live)} live bytes`;
  }

  async checkMetadata(): Promise<void> {
    const sim = this.#sim;
    for (const node of sim.nodes) {
      await sim.eventually(CATCH_UP_MS, async () => {
        const sizes = Object.entries(await metadataOf(sim, node));
        const [name, [size] = []] = sizes.find(([, [size, bound]]) => size > bound) ?? [];
        return name && `${node.nodeId} has ${size} ${name}`;
      });
    }
  }

  /** No compaction may have lost a value, or brought back one that was deleted or overwritten. */
  async checkContents(): Promise<void> {
    const sim = this.#sim;
    await this.#catchUp();
    const expected = this.#liveCells().map(
      ([key, { value, version, expiresAtMs }]) =>
        `${key} = ${value} (${version.term}.${version.index}, expiry ${expiresAtMs})`,
    );
    for (const node of sim.nodes) {
      const byGroup = await Promise.all(dataGroups(sim).map((group) => storedLines(node, group)));
      const stored = new Set(byGroup.flatMap((lines) => [...lines]));
      const lacking = expected.find((line) => !stored.delete(line));
      if (lacking !== undefined) throw new Error(`${node.nodeId} lacks ${lacking}`);
      if (stored.size > 0) throw new Error(`${node.nodeId} still has ${[...stored][0]}`);
    }
  }

  /** By the applied log, which does not depend on the storage. */
  #liveCells() {
    const sim = this.#sim;
    return dataGroups(sim)
      .flatMap((group) => [...sim.transactions!.stateOf(group)])
      .filter(([, { expiresAtMs }]) => expiresAtMs === 0 || expiresAtMs > sim.clock.now());
  }

  #catchUp(): Promise<void> {
    const sim = this.#sim;
    return sim.eventually(CATCH_UP_MS, () => {
      const behind = dataGroups(sim).find(
        (group) => new Set(sim.nodes.map((node) => appliedIndex(node, group))).size > 1,
      );
      return behind && `The replicas of group ${behind} have applied different entries`;
    });
  }
}
