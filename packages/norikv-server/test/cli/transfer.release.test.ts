// `norikv export` and `norikv import` as processes, against one real node and a backup of it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NoriClient, type ScanEntry } from 'norikv-client';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ENTRY, NodeProcess } from '../node-process.js';
import { newDestination, norikv, type RunOptions } from './norikv.js';

const HOUR_MS = 3_600_000;
const ENTRY_KEY = Buffer.from('odd:\xff', 'latin1');

let node: NodeProcess;
let db: NoriClient;
let dir: string;
let backups: string;
let temp: string;

const run = (args: readonly string[], options: RunOptions = {}) =>
  norikv(args, { env: { NORIKV_ENDPOINTS: node.rpc }, ...options });

const entriesOf = async (prefix: string): Promise<ScanEntry[]> => {
  const entries: ScanEntry[] = [];
  for await (const entry of db.scan({ prefix, withExpiry: true })) entries.push(entry);
  return entries;
};

const jsonLines = (rows: readonly object[]): string => rows.map((row) => `${JSON.stringify(row)}\n`).join('');

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'norikv-transfer-'));
  backups = join(dir, 'backups');
  temp = join(dir, 'temp');
  await mkdir(temp);
  node = await NodeProcess.start(join(dir, 'data'));
  db = await NoriClient.connect({ endpoints: [node.rpc] });
  await Promise.all([
    db.put('odd:text', '\ufeffé😀\0\x1b[2J\r\n\u2028'),
    db.put(ENTRY_KEY, Uint8Array.of(0xed, 0xa0, 0x80)),
    db.put('odd:ttl', '', { ttlMs: HOUR_MS }),
    // More than a pipe holds.
    ...Array.from({ length: 20 }, (_, i) => db.put(`large:${i}`, 'x'.repeat(100_000))),
  ]);
  expect(await run(['backup', newDestination(backups)])).toMatchObject({ code: 0 });
});

afterAll(async () => {
  await db?.close();
  await node?.kill();
  await rm(dir, { recursive: true, force: true });
});

test('keys that were deleted come back from a backup, with their bytes and expiry', async () => {
  const before = await entriesOf('odd:');
  const live = await run(['export', '--prefix', 'odd:']);
  expect(live).toMatchObject({ code: 0, stderr: 'Exported 3 keys.\n' });
  const lines = live.text.split('\n');
  expect(lines.slice(0, -1).map((line) => Object.keys(JSON.parse(line)).join())).toEqual([
    'key,value,version,more',
    'key,value,version,expiresAtMs,more',
    'keyBase64,valueBase64,version',
  ]);

  for (const { key } of before) await db.delete(key);
  const saved = await run(['export', '--from', backups, '--at', 'b1', '--prefix', 'odd:', '--temp-dir', temp]);
  const rowsOf = ({ text }) => text.replaceAll(',"more":true', '').split('\n').sort();
  expect(rowsOf(saved)).toEqual(rowsOf(live));

  const imported = await run(['import', '-', '--temp-dir', temp], { input: saved.stdout });
  expect(imported).toMatchObject({ code: 0, text: 'Imported 3 of 3 rows.\n' });
  const after = await entriesOf('odd:');
  expect(after.map(({ key, value }) => [key, value])).toEqual(before.map(({ key, value }) => [key, value]));
  expect(after.map((entry) => 'expiresAtMs' in entry)).toEqual([false, true, false]);
  expect(after[1]!.expiresAtMs).toBe(before[1]!.expiresAtMs);
  expect(await readdir(temp)).toEqual([]);
});

test('import counts the rows that it skips, and leaves their keys unchanged', async () => {
  await Promise.all([db.put('in:existing', 'old'), db.put('in:expired', 'old')]);
  const file = join(dir, 'rows.jsonl');
  const rows = [
    { key: 'in:existing', value: 'new' },
    { key: 'in:expired', value: 'new', expiresAtMs: Date.now() - HOUR_MS },
    { key: 'in:twice', value: 'first' },
    { keyBase64: btoa('in:twice'), value: 'second' },
    { key: 'out', value: 'new' },
  ];
  await writeFile(file, `\ufeff${jsonLines(rows).replaceAll('\n', '\r\n')}`);
  const values = () => Promise.all(['in:existing', 'in:expired', 'in:twice', 'out'].map((key) => db.getString(key)));

  expect((await run(['import', file, '--dry-run'])).text).toBe(
    'The input is valid. Would import 4 of 5 rows (skipped: 1 expired).\n',
  );
  const { text } = await run(['import', file, '--prefix', 'in:', '--if-absent', '-o', 'json']);
  expect(JSON.parse(text)).toEqual({ rows: 5, written: 1, existing: 2, expired: 1, outsidePrefix: 1, dryRun: false });
  expect(await values()).toEqual(['old', 'old', 'first', undefined]);
  await run(['import', file]);
  expect(await values()).toEqual(['new', 'old', 'second', 'new']);
});

test('import writes nothing if a late line is bad, and does not wait for stdin after a syntax error', async () => {
  const rows = Array.from({ length: 5000 }, (_, i) => ({ key: `bad:${i}`, value: 'x'.repeat(100) }));
  const input = Buffer.from(jsonLines([...rows, { key: 'bad:last', value: '', ttl: 5 }, ...rows.slice(0, 9)]));
  const broken = Buffer.from(`${jsonLines(rows)}{"key" 1}\n`);
  expect(await run(['import', '-'], { input: broken, isEndless: true })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^norikv: INVALID_INPUT: stdin: line 5001.* Nothing was written.\n$/),
  });
  expect(await run(['import', '-'], { input })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(
      /^norikv: INVALID_INPUT: stdin: line 5001: unknown field "ttl".* Nothing was written.\n$/,
    ),
  });
  expect(await entriesOf('bad:')).toEqual([]);
});

test('import of a backup repository shows the command to use', async () => {
  expect((await run(['import', backups])).stderr).toContain(`norikv export --from ${backups} | norikv import -`);
});

test('export fails when its file cannot grow', async () => {
  expect(await run(['export'], { smallFile: join(dir, 'small') })).toMatchObject({
    code: 1,
    stderr: expect.stringMatching(/^norikv: OUTPUT_FAILED: .* The export is incomplete.\n$/),
  });
});

test.skipIf(!existsSync('/dev/full'))('export fails when a device refuses its only write', async () => {
  const args = [ENTRY, 'export', '--prefix', 'odd:', '--endpoints', node.rpc];
  const child = spawn('sh', ['-c', 'exec "$@" > /dev/full', 'sh', ...args], { stdio: 'ignore' });
  expect(await once(child, 'exit')).toEqual([1, null]);
});

test.each([
  ['SIGINT', 1],
  ['a closed pipe', 0],
])('export from a backup removes its private temporary files after %s', async (end, code) => {
  const child = spawn(ENTRY, ['export', '--from', backups, '--temp-dir', temp], {
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  const exit = once(child, 'exit');
  try {
    await once(child.stdout, 'readable');
    // Without a listener, Node.js would let the stream flow.
    child.stdout.on('readable', () => {});
    const [name] = await readdir(temp);
    expect((await stat(join(temp, name!))).mode & 0o777).toBe(0o700);
    if (end === 'SIGINT') child.kill(end);
    else child.stdout.destroy();
    expect(await exit).toEqual([code, null]);
    expect(await readdir(temp)).toEqual([]);
  } finally {
    child.kill('SIGKILL');
  }
});
