// Test clusters with `dataDir`. The nodes' threads and the programs use the build.
import { execFile } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { startTestCluster } from '../src/testing.js';
import { norikv } from './cli/norikv.js';

const SMALL = { nodes: 1, replicationGroups: 2 };
let scratch: string;
let dataDir: string;
beforeEach(() => {
  scratch = mkdtempSync(join(tmpdir(), 'norikv-embedded-'));
  dataDir = join(scratch, 'app', 'data');
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(scratch, { recursive: true });
});

const refused = (options, code: string, text: string) =>
  expect(startTestCluster(options)).rejects.toMatchObject({ code, message: expect.stringContaining(text) });

const runProgram = (body: string) => {
  const start = `import { startTestCluster } from '${new URL('../dist/testing.js', import.meta.url)}';`;
  writeFileSync(join(scratch, 'program.mjs'), start + body);
  return promisify(execFile)(process.execPath, ['program.mjs'], { cwd: scratch });
};

test.each([
  { nodes: 1, replicationGroups: undefined, secure: false },
  { nodes: 3, replicationGroups: 6, secure: true },
])('data survives new starts at new ports, which take the layout from the directory: %o', async (layout) => {
  const tokens = new Set();
  for (let start = 1; start <= 3; start++) {
    await using cluster = await startTestCluster({ dataDir, ...(start < 3 ? layout : { secure: layout.secure }) });
    expect(await cluster.client.increment('starts')).toBe(start);
    expect([cluster.endpoints.length, cluster.rootToken !== undefined]).toEqual([layout.nodes, layout.secure]);
    tokens.add(cluster.rootToken);
    if (start === 2) await cluster.restart('n1');
  }
  expect(tokens.size).toBe(1);
});

test.each([1, 3])('an open directory of %i nodes becomes secure at a start without the option', async (nodes) => {
  {
    await using cluster = await startTestCluster({ dataDir, nodes, replicationGroups: 2, secure: false });
    await cluster.client.put('key', 'kept');
  }
  await using cluster = await startTestCluster({ dataDir });
  expect(await cluster.client.getString('key')).toBe('kept');
  const stranger = await norikv(['get', 'key', '--endpoints', cluster.endpoints[0]]);
  expect([stranger.code === 0, stranger.text]).toEqual([false, '']);
});

test('three nodes keep what was written while one was down, and refuse to start without one of them', async () => {
  const options = { dataDir, nodes: 3, replicationGroups: 2 };
  {
    await using cluster = await startTestCluster(options);
    await cluster.kill('n1');
    await cluster.client.put('key', 'kept');
  }
  for (const nodeId of ['n1', 'n3']) {
    renameSync(join(dataDir, nodeId), join(scratch, nodeId));
    await refused(options, 'DATA_DIR_UNUSABLE', `node ${nodeId} is missing`);
    mkdirSync(join(dataDir, nodeId));
    await refused(options, 'DATA_DIR_UNUSABLE', `node ${nodeId} is missing`);
    renameSync(join(scratch, nodeId), join(dataDir, nodeId));
  }
  await using cluster = await startTestCluster(options);
  expect(await cluster.client.getString('key')).toBe('kept');
});

test('a directory in use and another layout are refused, and a copy runs beside its original', async () => {
  {
    await using cluster = await startTestCluster({ dataDir, ...SMALL });
    await cluster.client.put('key', 'kept');
    await cluster.kill('n1');
    await refused({ dataDir }, 'DATA_DIR_IN_USE', dataDir);
    await expect(runProgram("await startTestCluster({ dataDir: 'app/data' });")).rejects.toThrow('DATA_DIR_IN_USE');
  }
  await refused({ dataDir, nodes: 3 }, 'DATA_DIR_MISMATCH', 'Pass nodes: 1');
  await refused({ dataDir, zones: ['a', 'b'] }, 'DATA_DIR_MISMATCH', 'Pass nodes: 1');
  await refused({ dataDir, replicationGroups: 24 }, 'DATA_DIR_MISMATCH', 'Pass replicationGroups: 2');
  await refused({ dataDir, secure: false }, 'DATA_DIR_MISMATCH', 'Pass secure: true');
  expect(readdirSync(dataDir)).toEqual(['certs', 'n1']);
  cpSync(dataDir, join(scratch, 'copy'), { recursive: true });
  await using original = await startTestCluster({ dataDir });
  await using copy = await startTestCluster({ dataDir: join(scratch, 'copy') });
  await copy.client.put('key', 'changed');
  expect(await original.client.getString('key')).toBe('kept');
});

test('a program keeps its exit code and its writes when it exits or is killed without close', async () => {
  const program = (end: string) => `
    const { client } = await startTestCluster({ dataDir: 'app/data', nodes: 3, replicationGroups: 2 });
    await client.increment('starts');
    for (let i = 0; i < 200; i++) client.put('key' + i, 'value').then(() => ${end});`;
  await expect(runProgram(program('process.exit(7)'))).rejects.toMatchObject({ code: 7, stderr: '' });
  await expect(runProgram(program("process.kill(process.pid, 'SIGKILL')"))).rejects.toMatchObject({
    signal: 'SIGKILL',
  });
  await using cluster = await startTestCluster({ dataDir });
  expect(await cluster.client.getString('starts')).toBe('2');
});

test('keys that advanceTime has expired stay expired after a new start', async () => {
  {
    await using cluster = await startTestCluster({ dataDir, ...SMALL });
    await cluster.client.put('session', 'token', { ttlMs: 3_600_000 });
    cluster.advanceTime(3_600_000);
    expect(await cluster.client.get('session')).toBeUndefined();
  }
  await using cluster = await startTestCluster({ dataDir });
  expect(await cluster.client.get('session')).toBeUndefined();
  await cluster.client.put('session', 'new', { ttlMs: 60_000 });
  expect(await cluster.client.getString('session')).toBe('new');
});

test('a cluster whose directory is deleted stops taking writes', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  await using cluster = await startTestCluster({ dataDir, ...SMALL });
  renameSync(dataDir, join(scratch, 'moved'));
  await expect.poll(() => warn.mock.calls[0]?.[0], { timeout: 30_000 }).toContain('is gone');
  await expect(cluster.client.put('key', 'value')).rejects.toThrow();
});

test('options and directories that would lose data are refused before anything is written', async () => {
  for (const name of ['datadir', 'data_dir', 'dataDirectory', 'dir', 'path', 'encryptionKeys']) {
    await refused({ [name]: dataDir }, 'INVALID_ARGUMENT', `no option "${name}"`);
  }
  for (const value of ['', undefined, null, 7])
    await refused({ dataDir: value }, 'INVALID_ARGUMENT', 'dataDir must be');
  await refused(dataDir, 'INVALID_ARGUMENT', 'must be an object');
  await refused({ dataDir, encrypted: true }, 'INVALID_ARGUMENT', 'never stored');
  writeFileSync(join(scratch, 'notes.txt'), '');
  await refused({ dataDir: scratch }, 'DATA_DIR_UNUSABLE', 'notes.txt');
  await refused({ dataDir: join(scratch, 'notes.txt') }, 'DATA_DIR_UNUSABLE', 'notes.txt');
  expect(readdirSync(scratch)).toEqual(['notes.txt']);
  mkdirSync(join(dataDir, 'certs'), { recursive: true });
  await refused({ dataDir }, 'DATA_DIR_UNUSABLE', 'n1 is missing');
  expect(readdirSync(dataDir)).toEqual(['certs']);
});
