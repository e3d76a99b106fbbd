// Creates, packs and unpacks golden data directories. Each cluster wrote every kind of operation, was restarted, wrote
// more and was killed, so some of its data is in tables and some only in the log.
import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { freePorts } from 'nori-testkit';
import { expect } from 'vitest';
import { norikv } from '../cli/norikv.js';
import type { NodeProcess } from '../node-process.js';
import { writeExpiries } from './golden-expiries.js';
import { writeLevel16 } from './golden-level-16.js';
import { writeSideFiles } from './golden-side-files.js';
import { type GoldenTxns, writeTxns } from './golden-txns.js';
import {
  type GoldenTransfers,
  killWorkers,
  leavePrepared,
  untilWorkersLead,
  writeTransfers,
} from './golden-workers.js';
import { launchNode } from './launch.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

/** One operation of a write. */
export interface Row {
  readonly put?: string;
  readonly delete?: string;
  readonly value?: string;
  readonly ttlMs?: number;
  readonly ifAbsent?: boolean;
}

/** The response to a write. A row's status is 0 if it was applied, 1 if the key was absent too, and 2 if it failed. */
export interface Answer {
  readonly statuses: readonly number[];
  readonly versions: readonly (readonly [term: number, index: number])[];
}

/** An acknowledged write. The golden files store it as JSON under these names. */
export interface GoldenWrite {
  readonly client: number;
  readonly sequence: number;
  readonly rows: readonly Row[];
  readonly answer: Answer;
  /** The wall-clock interval in which the node accepted the write. */
  readonly fromMs: number;
  readonly toMs: number;
}

const YEARS_100_MS = 100 * 365 * 86_400_000;

const FIRST: readonly (readonly Row[])[] = [
  ...Array.from({ length: 40 }, (_, i) => [{ put: `key ${i}`, value: `first ${i}` }]),
  [{ put: 'for long', value: 'expires', ttlMs: YEARS_100_MS }],
  [{ put: 'not for long', value: 'expires', ttlMs: 1 }],
  [{ put: '{tag} a', value: 'together' }, { delete: '{tag} b' }],
  [{ put: 'key 1', value: 'refused', ifAbsent: true }],
  [{ delete: 'key 2' }],
  [{ delete: 'never there' }],
];

/** Values of this size make a flush write a key file. */
const LARGE = Array.from({ length: 60 }, (_, i) => [{ put: `large ${i}`, value: `value ${i} `.repeat(200) }]);

const SECOND: readonly (readonly Row[])[] = [
  ...Array.from({ length: 10 }, (_, i) => [{ put: `key ${i + 5}`, value: `second ${i}` }]),
  [{ put: 'key 2', value: 'back again', ifAbsent: true }],
  [{ put: 'later', value: 'expires', ttlMs: YEARS_100_MS }],
  [{ delete: '{tag} a' }, { put: '{tag} b', value: 'together' }],
  [{ delete: 'key 3' }],
];

const base64 = (bytes: Uint8Array | string): string => Buffer.from(bytes as string).toString('base64');
const rowsWhere = (rows: readonly Row[], holds: (row: Row) => boolean): number[] =>
  rows.flatMap((row, i) => (holds(row) ? [i] : []));

interface ResultFrame {
  readonly statuses: string;
  readonly term?: number;
  readonly terms?: readonly number[];
  readonly indexes?: readonly number[];
  readonly errors?: readonly { readonly code: string; readonly current?: { term?: string; index?: string } }[];
}

/**
 * Sends a write with its idempotency key to each node in turn, until the leader takes it. `ageMs` > 0 marks a retry.
 */
export const send = async (
  nodes: readonly NodeProcess[],
  { client, sequence, rows }: Pick<GoldenWrite, 'client' | 'sequence' | 'rows'>,
  ageMs: number,
): Promise<Answer> => {
  const frame = {
    kinds: base64(Uint8Array.from(rows, ({ put }) => (put === undefined ? 3 : 2))),
    keys: rows.map((row) => base64((row.put ?? row.delete)!)),
    values: rows.flatMap(({ value }) => (value === undefined ? [] : [base64(value)])),
    clientId: base64(new Uint8Array(16).fill(client)),
    sequences: rows.map(() => sequence),
    floor: 1,
    agesMs: rows.map(() => ageMs),
    ttlRows: rowsWhere(rows, ({ ttlMs }) => ttlMs !== undefined),
    ttlsMs: rows.flatMap(({ ttlMs }) => ttlMs ?? []),
    ifAbsentRows: rowsWhere(rows, ({ ifAbsent }) => ifAbsent === true),
    ...(rows.length > 1 ? { atomicStarts: [0], atomicCounts: [rows.length] } : {}),
  };
  for (let attempt = 0; attempt < 300; attempt++) {
    const response = await fetch(`http://${nodes[attempt % nodes.length]!.rpc}/norikv.v1.Kv/Batch`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(frame),
    });
    const result = (await response.json()) as ResultFrame;
    if (!response.ok) throw new Error(JSON.stringify(result));
    const { term = 0, terms, indexes, errors = [] } = result;
    if (errors.every(({ code }) => code === 'ERROR_CODE_ALREADY_EXISTS')) {
      const statuses = [...Buffer.from(result.statuses, 'base64')];
      const failed = errors.map(({ current }) => [Number(current?.term ?? 0), Number(current?.index ?? 0)] as const);
      const versions = statuses.map((status, i) =>
        status === 2 ? failed.shift()! : ([terms?.[i] ?? term, indexes?.[i] ?? 0] as const),
      );
      return { statuses, versions };
    }
    // Wait for an election after a full round of the nodes.
    if ((attempt + 1) % nodes.length === 0) await new Promise((resolve) => setTimeout(resolve, 100));
  }
  throw new Error(`No node took ${JSON.stringify(rows)}`);
};

const keyFlags = (key?: string): string[] =>
  key === undefined ? [] : ['--encryption-key-command', 'printenv GOLDEN_KEY'];

/** Starts the nodes whose directories are in `dir`: n1, n2, … Only a single node may have workers, and then a key. */
export const launchAll = async (dir: string, count: number, workers = 1, key?: string): Promise<NodeProcess[]> => {
  if (workers > 1) {
    const [peer, gossip, ...ports] = await freePorts(2 + 3 * workers, { consecutive: true });
    const flags = [
      ...['--peer-addr', `127.0.0.1:${peer}`, '--gossip-addr', `127.0.0.1:${gossip}`, '--memory-budget', '1GiB'],
      ...['--workers', String(workers), '--worker-ports', `${ports[0]}-${ports.at(-1)}`],
      ...keyFlags(key),
    ];
    return [await launchNode(join(dir, 'n1'), flags, { GOLDEN_KEY: key ?? '' })];
  }
  if (count === 1) return [await launchNode(join(dir, 'n1'))];
  const dataDirs = Array.from({ length: count }, (_, i) => join(dir, `n${i + 1}`));
  const cluster = await ServerCluster.start({ nodes: count, plain: true, dataDirs, args: NO_BALLAST });
  return cluster.running;
};

const writeAll = async (
  nodes: readonly NodeProcess[],
  client: number,
  writes: readonly (readonly Row[])[],
): Promise<GoldenWrite[]> => {
  const written: GoldenWrite[] = [];
  for (const [i, rows] of writes.entries()) {
    const write = { client, sequence: i + 1, rows };
    const fromMs = Date.now();
    written.push({ ...write, answer: await send(nodes, write, 0), fromMs, toMs: Date.now() });
  }
  return written;
};

/** Writes to a new cluster that has the default group, splits that group, and stops the cluster. */
const writeAndSplit = async (
  dir: string,
  count: number,
  rows: readonly (readonly Row[])[],
  key?: string,
): Promise<GoldenWrite[]> => {
  const dataDirs = Array.from({ length: count }, (_, i) => join(dir, `n${i + 1}`));
  const args = NO_BALLAST;
  const nodes =
    count === 1
      ? [await launchNode(dataDirs[0]!, [...args, ...keyFlags(key)], { GOLDEN_KEY: key ?? '' })]
      : (await ServerCluster.start({ nodes: count, plain: true, dataDirs, args })).running;
  try {
    const writes = await writeAll(nodes, 1, rows);
    expect(await norikv(['split', '--endpoints', nodes.map(({ rpc }) => rpc).join()])).toMatchObject({ code: 0 });
    return writes;
  } finally {
    await Promise.all(nodes.map((node) => node.stop()));
  }
};

/**
 * Creates the directories of a cluster of `count` nodes in `dir`, and packs them into the file `path`. A single node of
 * level 11, or from 13 on, is encrypted, unless the set's name ends in `-plain`. From level 12 on, a split follows the
 * first writes. Only a single node uses the features of levels 6 to 11, and 16.
 */
export const makeGolden = async (dir: string, count: number, path: string, level: number): Promise<void> => {
  const uses = (feature: number): boolean => count === 1 && level >= feature;
  const [withTxns, withSideFiles, withExpiries] = [uses(6), uses(7), uses(8)];
  const workers = uses(9) ? 2 : 1;
  const isEncrypted = uses(11) && level !== 12 && !dirname(path).endsWith('-plain');
  const key = isEncrypted ? randomBytes(32).toString('base64') : undefined;
  const writes = level >= 12 ? await writeAndSplit(dir, count, FIRST, key) : [];
  let nodes = await launchAll(dir, count, workers, key);
  if (workers > 1) await untilWorkersLead(nodes[0]);
  const first = withSideFiles ? [...FIRST, ...LARGE] : FIRST;
  writes.push(...(await writeAll(nodes, level >= 12 ? 4 : 1, first.slice(writes.length))));
  if (uses(16)) await writeLevel16(nodes[0], 1);
  const transfers = uses(10) ? await writeTransfers(nodes[0], level) : undefined;
  const sideFiles = withSideFiles ? await writeSideFiles(nodes[0]) : undefined;
  let txns = withTxns ? await writeTxns(nodes[0]!) : undefined;
  const expiries = withExpiries ? await writeExpiries(nodes[0]) : undefined;
  await Promise.all(nodes.map((node) => node.stop()));
  nodes = await launchAll(dir, count, workers, key);
  writes.push(...(await writeAll(nodes, 2, SECOND)));
  if (uses(16)) await writeLevel16(nodes[0], 2);
  txns &&= await writeTxns(nodes[0]!, txns);
  if (withExpiries) await writeExpiries(nodes[0], expiries);
  if (transfers !== undefined) await leavePrepared(nodes[0], transfers);
  if (workers > 1) killWorkers(nodes[0]);
  await Promise.all(nodes.map((node) => node.kill()));
  const names = (await readdir(dir, { recursive: true })).filter((name) => !name.includes('/LOCK')).sort();
  const files: [name: string, bytes: number][] = [];
  const contents: Uint8Array[] = [];
  for (const name of names) {
    if (!(await stat(join(dir, name))).isFile()) continue;
    const bytes = await readFile(join(dir, name));
    files.push([name, bytes.length]);
    contents.push(bytes);
  }
  const head = Buffer.from(
    `${JSON.stringify({ count, workers, key, writes, txns, expiries, sideFiles, transfers, files })}\n`,
  );
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, brotliCompressSync(Buffer.concat([head, ...contents])));
};

interface Golden {
  readonly count: number;
  readonly writes: readonly GoldenWrite[];
  readonly txns?: GoldenTxns;
  /** A cursor from before the keys that expire. */
  readonly expiries?: string;
  readonly workers?: number;
  /** The encryption key. */
  readonly key?: string;
  readonly sideFiles?: readonly [backedUpAt: number, checkedAt: number, hasPassed?: boolean];
  readonly transfers?: GoldenTransfers;
}

/** Unpacks the directories of a golden file into `dir`. */
export const unpackGolden = async (path: string, dir: string): Promise<Golden> => {
  const all = brotliDecompressSync(await readFile(path));
  let at = all.indexOf('\n') + 1;
  const { files, ...golden } = JSON.parse(all.subarray(0, at).toString()) as Golden & {
    readonly files: readonly [name: string, bytes: number][];
  };
  for (const [name, bytes] of files) {
    await mkdir(dirname(join(dir, name)), { recursive: true });
    await writeFile(join(dir, name), all.subarray(at, at + bytes));
    at += bytes;
  }
  return golden;
};

/** The keys, values and versions that the writes leave behind, in key order. */
export const expectedEntries = (writes: readonly GoldenWrite[]): [key: string, value: string, version: string][] => {
  const entries = new Map<string, [string, string, string]>();
  for (const { rows, answer } of writes) {
    for (const [i, { put, delete: deleted, value, ttlMs }] of rows.entries()) {
      if (answer.statuses[i] === 2) continue;
      if (deleted !== undefined || ttlMs === 1) entries.delete((deleted ?? put)!);
      else entries.set(put!, [put!, value!, answer.versions[i]!.join()]);
    }
  }
  return [...entries.values()].sort(([a], [b]) => (a < b ? -1 : 1));
};
