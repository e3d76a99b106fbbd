// Creates, packs and unpacks golden repositories. `norikv backup` wrote each from a secured cluster.
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { Keyring, nodeFileSystem } from 'nori-io';
import { NoriClient } from 'norikv-client';
import { expect } from 'vitest';
import { hashToken } from '../../../src/adapters/users/tokens.js';
import { DirectoryStore } from '../../../src/backup/stores/directory-store.js';
import { openSystemWriter } from '../../../src/cli/backup/writer.js';
import { norikv, withDirectory } from '../../cli/norikv.js';
import { launchNode } from '../../cluster/launch.js';
import { NO_BALLAST, ServerCluster } from '../../cluster/server-cluster.js';
import { KEY_A } from '../../encryption-keys.js';
import { collect } from './archive.js';

const YEARS_100_MS = 100 * 365 * 86_400_000;

/** Those of format 2 are encrypted. */
export const keyOfGolden = (path) => (path.includes('backups-2') ? KEY_A : 'plaintext');

/** The cluster of such a repository had the default group, and split it before its last backup. */
export const hasSplit = (path) => /-split(-successor)?\.br$/.test(path);

/** A single node then replaced that cluster, and added a full and an incremental backup. */
export const hasSuccessor = (path) => path.endsWith('-successor.br');

/** That cluster had five nodes and five replicas. The others had three. */
export const hasFiveReplicas = (path) => path.endsWith('-five.br');

export const keyVariables = (key) => ({ GOLDEN_KEY: key, NORIKV_BACKUP_ENCRYPTION_KEY_COMMAND: 'printenv GOLDEN_KEY' });

export interface Golden {
  /** Base64, by name. */
  readonly files: Readonly<Record<string, string>>;
  /** What the cluster exported at each backup, by ID. */
  readonly rows: Readonly<Record<string, readonly string[]>>;
  /** Of the user `shop`, who was added after the first backup. */
  readonly tokenHash: string;
}

/** The rows of `norikv export`, sorted. */
export const exported = async (args: readonly string[], env: Record<string, string> = {}): Promise<string[]> => {
  const { code, text, stderr } = await norikv(['export', ...args], { env });
  expect(code, stderr).toBe(0);
  return text.trimEnd().split('\n').sort();
};

const writeRound = async (client: NoriClient, round: number): Promise<void> => {
  for (let i = 5 * round; i < 5 * round + 20; i++) await client.put(`key ${i}`, `round ${round}`);
  await client.put(Uint8Array.of(0, 0xff, round), Uint8Array.of(0x80, 0, round));
  await client.put(`empty ${round}`, '');
  await client.put(`for long ${round}`, 'expires', { ttlMs: YEARS_100_MS });
  await client.put(`not for long ${round}`, 'expires', { ttlMs: 1 });
  await client.delete(`key ${round}`);
  // `backups-1` predates transactions.
  await client.increment('counter', { by: 7 });
  await client.touch(`empty ${round}`, { ttlMs: YEARS_100_MS });
  for (const value of ['accepted', 'rejected']) {
    const key = `{txn} ${round}`;
    await client.txn({ checks: [{ key, absent: true }], reads: [key], writes: [{ type: 'put', key, value }] });
  }
  // `backups-1-level-6` predates puts that keep the expiry, and transactions over several groups.
  await client.put(`for long ${round}`, 'still expires', { keepTtl: true });
  for (const by of [1, -100]) {
    await client.txn({
      writes: [...'abcdef'].map((name) => ({ type: 'increment', key: `account ${name}`, by, min: 0 })),
    });
  }
};

/** Commits empty backups up to the end of the first block, so that the next one has a base and an index object. */
const fillBlock = async (store: DirectoryStore, { current: key, keys }): Promise<void> => {
  const writer = await openSystemWriter(store, undefined, undefined, { key, keys });
  while (writer.latest!.id !== 'b127') await writer.begin().commit(writer.latest!);
  await writer.close();
};

/** Replaces the cluster with a single node, and backs that up to the same destination. Returns its rows by backup ID. */
const addSuccessor = (destination: string, key: string): Promise<Golden['rows']> =>
  withDirectory(async (dir) => {
    const [dataDir, env] = [join(dir, 'data'), keyVariables(key)];
    const restore = ['restore', destination, '--replace', '--data-dir', dataDir, '--node-id', 'n1'];
    expect(await norikv(restore, { env })).toMatchObject({ code: 0 });
    const node = await launchNode(dataDir, ['--node-id', 'n1']);
    try {
      await using client = await NoriClient.connect({ endpoints: node.rpc, timeoutMs: 60_000 });
      const rows: Record<string, string[]> = {};
      for (const round of [3, 4]) {
        await writeRound(client, round);
        const { code, text, stderr } = await norikv(['backup', destination, '--endpoints', node.rpc, '-o', 'json'], {
          env,
        });
        expect(code, stderr).toBe(0);
        rows[JSON.parse(text).id] = await exported(['--endpoints', node.rpc]);
      }
      return rows;
    } finally {
      await node.kill();
    }
  });

export const makeGolden = (path: string): Promise<void> =>
  withDirectory(async (dir) => {
    const args = [...NO_BALLAST, '--replication-groups', hasSplit(path) ? 'auto' : hasFiveReplicas(path) ? '2' : '24'];
    const cluster = await ServerCluster.start({ nodes: hasFiveReplicas(path) ? 5 : 3, plain: true, tls: true, args });
    const client = await cluster.client({ timeoutMs: 60_000 });
    const env = { ...cluster.commandEnv, ...keyVariables(keyOfGolden(path)) };
    const store = new DirectoryStore(nodeFileSystem, dir);
    // Releases up to 0.8.0 refuse this command, and need none.
    await norikv(['backup', 'init', dir]);
    const rows: Record<string, string[]> = {};
    const backUp = async (id: string, round: number): Promise<void> => {
      await writeRound(client, round);
      const { code, stderr } = await norikv(['backup', dir], { env });
      expect(code, stderr).toBe(0);
      rows[id] = await exported([], env);
    };
    try {
      await backUp('b1', 0);
      if (hasFiveReplicas(path)) expect(await norikv(['replicas', '5'], { env })).toMatchObject({ code: 0 });
      const token = (await norikv(['user', 'add', 'shop', '--write', 'shop:'], { env })).text.trim();
      await backUp('b2', 1);
      await fillBlock(store, Keyring.from(keyOfGolden(path)));
      if (hasSplit(path)) expect(await norikv(['split'], { env })).toMatchObject({ code: 0 });
      await backUp('b128', 2);
      if (hasSuccessor(path)) Object.assign(rows, await addSuccessor(dir, keyOfGolden(path)));
      const files: Record<string, string> = {};
      for (const { name } of await collect(store.list(''))) {
        const sequence = /^backups\/0*(\d+)/.exec(name)?.[1];
        const isFiller = sequence !== undefined && !(`b${sequence}` in rows);
        if (!isFiller) files[name] = Buffer.from((await store.get(name))!).toString('base64');
      }
      const golden: Golden = { files, rows, tokenHash: hashToken(token) };
      await mkdir(dirname(path), { recursive: true });
      await writeFile(path, brotliCompressSync(JSON.stringify(golden)));
    } finally {
      await cluster.close();
    }
  });

export const unpackGolden = async (path: string, dir: string): Promise<Golden> => {
  const golden = JSON.parse(brotliDecompressSync(await readFile(path)).toString()) as Golden;
  const store = new DirectoryStore(nodeFileSystem, dir);
  for (const [name, base64] of Object.entries(golden.files)) await store.put(name, Buffer.from(base64, 'base64'));
  return golden;
};
