// Real nodes in this process, whose tables a test can corrupt at a chosen key.
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { inlineExecutor } from 'nori-lsm';
import { eventually, freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect } from 'vitest';
import { loadConfig } from '../../src/config/load.js';
import type { GroupId } from '../../src/domain/cluster/groups.js';
import { type RunningNode, startNodeOn } from '../../src/node.js';
import type { StartedParts } from '../../src/wiring/services.js';
import { systemHost } from '../../src/wiring/system-host.js';
import { recordedLog } from '../adapters/support/certs-dir.js';
import { withInit } from './init-request.js';

export const WAIT = { timeoutMs: 45_000, intervalMs: 20 };

/** A key whose value is in a table on every node. */
export interface StoredKey {
  readonly key: string;
  readonly value: Uint8Array;
  readonly group: GroupId;
}

export class DamagedNode {
  readonly id: string;
  readonly dir: string;
  readonly log = recordedLog();
  parts!: Required<StartedParts>;
  running: RunningNode | undefined;
  failure: Error | undefined;
  readonly #flags: Record<string, string>;
  /** Flushes and compactions in flight. */
  #tasks = 0;

  constructor(id: string, dir: string, flags: Record<string, string>) {
    this.id = id;
    this.dir = dir;
    this.#flags = { ...flags, 'node-id': id, 'data-dir': dir };
  }

  async start(): Promise<void> {
    const { config } = await loadConfig({ flags: this.#flags, env: {}, readText: async () => '' });
    const inline = inlineExecutor(nodeFileSystem);
    const run: typeof inline.run = (task) => {
      this.#tasks++;
      return inline.run(task).finally(() => this.#tasks--);
    };
    const inspect = (parts: StartedParts): void => {
      this.parts = parts as Required<StartedParts>;
    };
    const dependencies = { logger: this.log.logger, executor: { ...inline, run } };
    const tableReads = { diskReads: 'sync' } as const;
    this.running = await startNodeOn({ ...systemHost, inspect }, config, { ...dependencies, tableReads });
    void this.running.failed.then((error) => {
      this.failure = error;
    });
  }

  async stop(): Promise<void> {
    await this.running?.stop('the test stops it');
    this.running = undefined;
  }

  get store() {
    return this.parts.opened.store;
  }

  get repair() {
    return this.parts.integrity.status().repair;
  }

  fetch(path: string, init?: RequestInit): Promise<Response> {
    return fetch(`http://${this.running!.httpAddress}${path}`, init);
  }

  /** The value in the local replica. */
  read({ group, key }: StoredKey): Uint8Array | undefined {
    const value = this.store.storage.get(group, Buffer.from(key))?.value;
    return value && new Uint8Array(value);
  }

  /** Flips a bit of the value in every table that has it. A second call undoes that. */
  flip({ value }: StoredKey): Promise<void> {
    return eventually(() => {
      // A running compaction may have read the block already.
      expect(this.#tasks).toBe(0);
      const tables = join(this.dir, 'store-0/tables');
      let found = 0;
      for (const name of readdirSync(tables).filter((each) => each.endsWith('.sst'))) {
        const bytes = readFileSync(join(tables, name));
        const at = bytes.indexOf(value.subarray(100, 132));
        if (at < 0) continue;
        bytes[at + 40]! ^= 0x10;
        writeFileSync(join(tables, name), bytes, { flag: 'r+' });
        found++;
      }
      expect(found).toBeGreaterThan(0);
    }, WAIT);
  }
}

export class DamagedCluster {
  readonly dir = mkdtempSync(join(tmpdir(), 'norikv-repair-'));
  readonly nodes: DamagedNode[] = [];
  client!: NoriClient;
  #keys = 0;

  async start(count: number): Promise<void> {
    const ports = await freePorts(3 * count);
    const address = (node: number, kind: number): string => `127.0.0.1:${ports[3 * node + kind]}`;
    const seeds = Array.from({ length: count }, (_, at) => address(at, 2)).join();
    for (let at = 0; at < count; at++) {
      const flags = {
        ...{ 'http-addr': '127.0.0.1:0', 'rpc-addr': address(at, 0), 'peer-addr': address(at, 1) },
        ...{ 'gossip-addr': address(at, 2), 'replication-groups': '3', fsync: 'os', 'drain-timeout-ms': '0' },
        ...{ 'memtable-mb': '4', 'log-segment-mb': '4', 'ballast-mb': '0' },
        ...(count > 1 ? { join: seeds, expect: String(count) } : {}),
      };
      this.nodes.push(new DamagedNode(`n${at + 1}`, join(this.dir, `n${at + 1}`), flags));
    }
    await withInit(address(0, 0), Promise.all(this.nodes.map((node) => node.start())));
    this.client = await NoriClient.connect({ endpoints: this.endpoints, timeoutMs: 45_000 });
  }

  get endpoints(): string[] {
    return this.nodes.flatMap(({ running }) => running?.rpcAddress ?? []);
  }

  async close(): Promise<void> {
    await this.client?.close();
    await Promise.all(this.nodes.map((node) => node.stop()));
    rmSync(this.dir, { recursive: true, force: true });
  }

  /** A new key with a hash tag of its own. Default: in any group. */
  newKey(inGroup?: number): Omit<StoredKey, 'value'> {
    for (;;) {
      const key = `{${this.#keys++}}key`;
      const group = this.nodes[0]!.parts.router.groupOf(Buffer.from(key));
      if (inGroup === undefined || group === inGroup) return { key, group };
    }
  }

  /** Writes one key in each of `groups`, and flushes all nodes. Each value fills a block. */
  async store(...groups: number[]): Promise<StoredKey[]> {
    const keys = groups.map((group) => ({ ...this.newKey(group), value: new Uint8Array(randomBytes(20_000)) }));
    await Promise.all(keys.map(({ key, value }) => this.client.put(key, value)));
    for (const { store } of this.nodes) {
      for (const { group } of keys) await eventually(() => store.reads.followerBarrier(group), WAIT);
      await store.storage.flush();
    }
    return keys;
  }

  /** Corrupts every table that the node flushes, until compaction can no longer work around them. */
  async stall(node: DamagedNode): Promise<StoredKey> {
    const { store } = node;
    const { key, group } = this.newKey(1);
    for (let round = 0; round < 200; round++) {
      const stored = { key, group, value: new Uint8Array(randomBytes(1_000)) };
      await this.client.put(key, stored.value);
      await eventually(() => store.reads.followerBarrier(group), WAIT);
      await store.storage.flush();
      await node.flip(stored);
      await store.storage.whenWritable().catch(() => {});
      if (store.storage.isStalledByDamage) return stored;
    }
    throw new Error('The storage has not stalled.');
  }

  /** The nodes, with the group's leader first. */
  byRole(group: GroupId): Promise<DamagedNode[]> {
    return eventually(() => {
      const leader = this.nodes.find(({ store }) => store.leads(group));
      expect(leader).toBeDefined();
      return [leader!, ...this.nodes.filter((node) => node !== leader)];
    }, WAIT);
  }

  /** Waits until no node knows of damage, and `check` passes. */
  async healed(check: () => void): Promise<void> {
    await eventually(() => {
      check();
      expect(this.nodes.flatMap(({ repair }) => repair.damaged)).toEqual([]);
    }, WAIT);
    expect(this.nodes.flatMap(({ failure }) => failure ?? [])).toEqual([]);
  }
}
