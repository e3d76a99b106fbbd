// Faults of scan indexes, and their oracle: a bad scan index is rebuilt, and never counts as damage.

import { KeyFile } from 'nori-sstable';
import type { Rng } from 'nori-testkit';
import {
  countTorn,
  damageScanIndex,
  readScanIndexes,
  SCAN_INDEX_FAULTS,
} from '../../../../../nori-lsm/test/scan-index-model/faults.js';
import type { NodeObserver, SimulatedNode } from '../../cluster/simulated-node.js';
import { listTables, TABLES_DIR } from '../../cluster/table-files.js';
import type { Simulation } from '../../runner/simulation.js';
import { because, type Feature } from '../feature.js';
import { repairedRevisions } from '../repair/consistency-checks.js';
import { scanAll } from './paging.js';

const POWER_LOSSES_MAX = 5;
/** Scans must have brought back all scan indexes within this time after healing. */
const REBUILD_MS = 60_000;

/** A node that has just joined has no folder of tables. */
const noneYet = (error): Map<string, Uint8Array> => {
  if (error.code !== 'IO_NOT_FOUND') throw error;
  return new Map();
};

/** Damages most scan indexes of a node. Other nodes have similar tables, so their scan indexes serve as stale ones. */
const keyFilesDamaged = async (sim: Simulation, rng: Rng): Promise<void> => {
  const node = rng.pick(sim.nodes);
  await Promise.race([node.flushTables(), sim.pause(500)]);
  const isStopped = node.isUp && rng.chance(0.3);
  if (isStopped) {
    sim.log(`${node.nodeId} is killed`);
    node.kill(false);
  }
  const { nodes } = sim;
  const files = await Promise.all(nodes.map((each) => readScanIndexes(each.disk, TABLES_DIR).catch(noneYet)));
  const others = files.flatMap((byPath) => [...byPath.values()]);
  let turn = rng.int(SCAN_INDEX_FAULTS.length);
  for (const path of files[nodes.indexOf(node)]?.keys() ?? []) {
    if (rng.chance(0.2)) continue;
    const fault = SCAN_INDEX_FAULTS[turn++ % SCAN_INDEX_FAULTS.length]!;
    if (!(await damageScanIndex(node.disk, path, fault, others, rng))) continue;
    sim.log(`${path} of ${node.nodeId} is ${fault}`);
    sim.count(`scan index ${fault}`);
    if (!node.isUp) sim.count('scan index damaged while down');
  }
  if (isStopped) await sim.restart(node);
};

/** Scan indexes are never synced, so a power loss tears those that the process has written. */
const keyFilesTorn = async (sim: Simulation, rng: Rng): Promise<void> => {
  // A power loss may also keep all of a file, or none of it.
  for (let losses = 0, torn = 0; torn === 0 && losses < POWER_LOSSES_MAX; losses++) {
    const node = rng.pick(sim.nodes);
    await Promise.race([node.flushTables(), sim.pause(rng.range(1, 50))]);
    const { disk } = node;
    sim.log(`${node.nodeId} loses power during or after a flush`);
    node.kill(true);
    torn = await countTorn(disk, node.disk, TABLES_DIR).catch((error) => noneYet(error).size);
    sim.count('scan index torn', torn);
    await sim.restart(node);
  }
};

/** The run that counts the key blocks which scans use. */
let counting: Simulation | undefined;
const { block } = KeyFile.prototype;
KeyFile.prototype.block = function (this: KeyFile, ...args: Parameters<typeof block>) {
  const found = block.apply(this, args);
  counting?.count('key block used');
  return found;
};

/** Watches a cluster whose tables are all intact, whatever happens to their scan indexes. */
class ScanIndexOracle implements NodeObserver {
  readonly #sim: Simulation;

  constructor(sim: Simulation) {
    this.#sim = sim;
    counting = sim;
  }

  onStarted({ nodeId, parts }: SimulatedNode): void {
    const { integrity } = parts!.opened.store.storage;
    const check = (): void => {
      const [damage] = integrity.damage();
      if (damage !== undefined) this.#sim.fail(new Error(`${nodeId} reports damage: ${JSON.stringify(damage)}`));
    };
    integrity.onChange(check);
    check();
  }

  onKill(node: SimulatedNode): void {
    this.#sim.count('scan index discarded', node.metric('lsm_key_files_discarded_total'));
    this.#sim.count('scan index built', node.metric('lsm_key_file_builds_total', 'ok'));
  }

  /** @throws Error unless a scrub finds no damage, and scans alone make every node rebuild its scan indexes */
  async check(): Promise<void> {
    const sim = this.#sim;
    counting = undefined;
    for (const node of sim.nodes) {
      const { store } = node.parts!.opened;
      await store.storage.integrity.scrub(async () => {}, new AbortController().signal);
      await this.#scanUntilRebuilt(node);
      if (store.damage.revision > (repairedRevisions.get(store) ?? 0))
        throw new Error(`${node.nodeId} has marked a replica as damaged`);
    }
  }

  async #scanUntilRebuilt(node: SimulatedNode): Promise<void> {
    const sim = this.#sim;
    const caller = sim.newCaller('forwarded');
    const untilMs = sim.clock.monotonic() + REBUILD_MS;
    for (;;) {
      caller.prefer('', node.nodeId);
      await scanAll(sim, caller, { prefix: '', consistency: 'stale_ok', output: 'count', reverse: false, limit: 0 });
      await sim.pause(200);
      const files = await readScanIndexes(node.disk, TABLES_DIR);
      const tables = await listTables(node.files);
      const missing = tables.find(({ path, groups }) => groups.length > 0 && !files.has(path.replace(/sst$/, 'keys')));
      if (missing === undefined) return;
      if (sim.clock.monotonic() > untilMs) throw new Error(`${missing.path} of ${node.nodeId} gets no scan index`);
    }
  }
}

export const scanIndexes: Feature = {
  kind: 'fault',
  weight: 0.5,
  needs: ['smallTables', 'scans'],
  groups: [1, 24],
  excludes: because('It damages tables, and no table may count as damaged', 'corruption'),
  configure(profile) {
    profile.tables.keyFiles = 'always';
  },
  faults: [{ keyFilesDamaged }, { keyFilesTorn }],
  attach(sim) {
    const oracle = new ScanIndexOracle(sim);
    sim.shared.observers.push(oracle);
    return { check: () => oracle.check() };
  },
  events: {
    common: ['key block used', 'scan index discarded', 'scan index built'],
    rare: [...SCAN_INDEX_FAULTS, 'torn', 'damaged while down'].map((fault) => `scan index ${fault}`),
  },
};
