// A backup repository on an in-memory disk, and the checks of what it restores.
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import type { Rng } from 'nori-testkit';
import type { KeyRow } from '../../../../src/backup/key-row.js';
import type { BackupReader, BackupWriter } from '../../../../src/backup/repository/backup.js';
import { Repository } from '../../../../src/backup/repository/repository.js';
import { openWriter } from '../../../../src/backup/repository/writer.js';
import type { PlannedNode } from '../../../../src/backup/restore/initial-cluster.js';
import { makePlan, type RestorePlan } from '../../../../src/backup/restore/plan.js';
import { readKeys } from '../../../../src/backup/restore/read-keys.js';
import { restoreBackup } from '../../../../src/backup/restore/restore.js';
import { DirectoryStore } from '../../../../src/backup/stores/directory-store.js';
import type { KvNode } from '../../../../src/ports/kv.js';
import { compareShares } from '../../../backup/restore/shares.js';
import { isRecorded } from '../../clients/caller.js';
import { PlainRequester, TIMEOUT_MS } from '../../clients/requesters.js';
import { recordAppliesIn } from '../../cluster/applied-log.js';
import { DATA_DIR, type SharedState, SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import { checkRows, type Expectation, isAcknowledged } from './backup-oracles.js';

const RESTORED_NODE = 'r1';
const NO_BYTES = new Uint8Array(0);
/** The keys that are written again on a restored node. */
const REWRITTEN_KEYS = 16;
/** Fewer file operations than any restore needs. */
const CRASH_OPERATIONS = 50;

export class BackupArchive {
  /** As hex. Set it once the cluster has formed. */
  clusterId = '';
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #store = new DirectoryStore(new MemoryFileSystem(), '/backups');

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
  }

  /** Holds the repository's lock for one command. */
  async write<T>(command: (writer: BackupWriter) => Promise<T>): Promise<T> {
    const writer = await openWriter(this.#store, {
      clusterId: this.clusterId,
      clock: this.#sim.clock,
      randomBytes: (length) => this.#rng.bytes(length),
      holder: { host: 'operator', pid: 1, isAlive: () => true },
      // A run has only a few backups.
      mergeLimits: { objects: 1, fanout: 1, bytesMax: 2 ** 24 },
    });
    try {
      return await command(writer);
    } finally {
      await writer.close();
    }
  }

  async #read(id: string): Promise<BackupReader> {
    return (await Repository.open(this.#store)).read(id);
  }

  /** Replays a backup as `norikv export --from` does. @throws Error if its keys are not as expected */
  async checkKeys(id: string, expectation: Expectation): Promise<void> {
    this.#checkRows(await this.#rowsOf(id), expectation);
  }

  async missingKeys(id: string, keys: readonly string[]): Promise<string[]> {
    const found = (await this.#rowsOf(id)).map(({ key }) => Buffer.from(key).toString());
    return keys.filter((key) => !found.includes(key));
  }

  async #rowsOf(id: string): Promise<KeyRow[]> {
    const fs = new MemoryFileSystem();
    await fs.mkdir('/tmp');
    const options = { prefix: NO_BYTES, tempDir: '/tmp', fs, clock: this.#sim.clock, executor: inlineExecutor(fs) };
    const rows: KeyRow[] = [];
    for await (const batch of readKeys({ reader: await this.#read(id), ...options })) rows.push(...batch);
    return rows;
  }

  #checkRows(rows: readonly KeyRow[], expectation: Expectation): void {
    this.#sim.transactions!.checkRestored(rows, expectation);
    checkRows(
      rows.filter(({ key }) => isRecorded(Buffer.from(key).toString())),
      expectation,
    );
  }

  async plan(id: string, members: readonly PlannedNode[], groupCount: number, more = {}): Promise<RestorePlan> {
    const randomBytes = (length: number): Uint8Array => this.#rng.bytes(length);
    const nowMs = this.#sim.clock.now();
    const reader = await this.#read(id);
    return makePlan({ reader, users: reader.backup, members, groupCount, replaces: true, nowMs, randomBytes, ...more });
  }

  /** A disk with a node's share, on which an earlier attempt may have lost power. A restore that returns is durable. */
  async restore(plan: RestorePlan, nodeId: string): Promise<MemoryFileSystem> {
    const rng = this.#rng;
    const options = { plan, nodeId, dataDir: DATA_DIR, clock: this.#sim.clock, random: () => rng.next() };
    const run = async (fs: MemoryFileSystem): Promise<MemoryFileSystem> => {
      await restoreBackup({ ...options, reader: await this.#read(plan.backup.id), fs, executor: inlineExecutor(fs) });
      return fs.crash(rng);
    };
    const fs = new MemoryFileSystem();
    const crashesAt = rng.chance(0.3) ? rng.int(CRASH_OPERATIONS) : -1;
    let interrupted: MemoryFileSystem | undefined;
    fs.onOperation = ({ index }) => {
      if (index === crashesAt) interrupted = fs.crash(rng);
    };
    const restored = await run(fs);
    return interrupted === undefined ? restored : run(interrupted);
  }

  /** Restores a backup into many nodes, whose replicas must be equal and have the expected keys. */
  async #checkShares(id: string, groups: number, expectation: Expectation): Promise<void> {
    const rng = this.#rng;
    const members = Array.from({ length: rng.pick([3, 4, 6]) }, (_, at) => {
      return { id: `r${at + 1}`, zone: '', workers: rng.pick([1, 1, 2]) };
    });
    const plan = await this.plan(id, members, groups);
    const disks = new Map<string, MemoryFileSystem>();
    for (const member of members) disks.set(member.id, await this.restore(plan, member.id));
    this.#checkRows(await compareShares(plan, disks, DATA_DIR, this.#sim.clock), expectation);
  }

  /**
   * Restores a backup, often into another number of groups: into many nodes, and into one, which it starts.
   * @throws Error if its keys are not as expected, or it may issue a version that the original cluster has issued
   */
  async checkRestore(id: string, expectation: Expectation): Promise<void> {
    const [sim, rng] = [this.#sim, this.#rng];
    // A restored node has another log.
    recordAppliesIn(undefined);
    const groups = rng.chance(0.5) ? sim.groups : rng.pick([5, 24]);
    sim.log(`${expectation.name} is restored into ${groups} groups`);
    const plan = await this.plan(id, [{ id: RESTORED_NODE, zone: '', workers: 1 }], groups);
    const fs = await this.restore(plan, RESTORED_NODE);
    const shared: SharedState = {
      ...sim.shared,
      groups,
      splits: undefined,
      observers: [],
      installed: new Map(),
      endpoints: new Map(),
      founders: [RESTORED_NODE],
      nodeIds: [RESTORED_NODE],
      nodeOf: () => node,
    };
    const node = new SimulatedNode(RESTORED_NODE, shared, rng.fork(), fs);
    try {
      await node.start();
      if (node.failure !== undefined) throw new Error(`The restored node exited: ${node.failure.message}`);
      const rows = await this.#scanAll(node.service!);
      this.#checkRows(rows, expectation);
      await sim.transactions?.expiries.checkRestored(node, rows);
      await this.#checkNewVersions(shared);
    } finally {
      node.kill(false);
    }
    // A table for each of 1,024 groups on each node would take most of the run.
    await this.#checkShares(id, Math.min(groups, 24), expectation);
  }

  async #scanAll(node: KvNode): Promise<KeyRow[]> {
    const rows: KeyRow[] = [];
    let token: Uint8Array = NO_BYTES;
    do {
      const page = await node.scan({
        ...{ prefix: NO_BYTES, start: undefined, startExclusive: false, end: undefined, endInclusive: false },
        ...{ consistency: 'linearizable', maxStalenessMs: 0, reverse: false, limit: 0, token, withExpiry: true },
        deadlineMs: this.#sim.clock.monotonic() + TIMEOUT_MS,
        signal: undefined,
      });
      for (const entry of page.entries) rows.push({ ...entry, expiresAtMs: entry.expiresAtMs ?? 0 });
      token = page.nextToken;
    } while (token.length > 0);
    return rows;
  }

  /** Only a higher term rules out that later writes reach a version that was issued after the cut. */
  async #checkNewVersions(shared: SharedState): Promise<void> {
    const process = { name: 'operator', run: (fn: () => void) => fn(), hasEnded: false };
    const requester = new PlainRequester(shared, process, this.#rng.fork(), false);
    const earlier = shared.writes.filter(isAcknowledged).sort((a, b) => b.version.term - a.version.term);
    for (const key of [...new Set(earlier.map((write) => write.key))].slice(0, REWRITTEN_KEYS)) {
      const result = await requester.send({ kind: 'put', key, value: '' }, { ms: TIMEOUT_MS, noRetries: false });
      if (result.kind !== 'written') throw new Error(`A put of ${key} on the restored node ends as ${result.kind}`);
      const { term } = earlier.find((write) => write.key === key)!.version;
      if (result.version.term > term) continue;
      throw new Error(`The restored node writes ${key} in term ${result.version.term}, but it had term ${term} before`);
    }
  }
}
