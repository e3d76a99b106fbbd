// How a node handles a data directory that it must not use, or that is damaged.
import { mkdir, readdir, readFile, rename, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { NoriClient } from 'norikv-client';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { LaunchError, type NodeProcess } from '../node-process.js';
import { launchNode, temporaryDir } from './launch.js';

let dir: Awaited<ReturnType<typeof temporaryDir>>;
const nodes: NodeProcess[] = [];

beforeEach(async () => {
  dir = await temporaryDir();
});
afterEach(async () => {
  for (const node of nodes.splice(0)) await node.kill();
  await dir.remove();
});

const launch = async (args: readonly string[] = []): Promise<NodeProcess> => {
  const node = await launchNode(dir.path, args);
  nodes.push(node);
  return node;
};

/** @param exit the expected exit code: 4 if a restart cannot help */
const refused = async (exit: 1 | 4, args: readonly string[] = []): Promise<string> => {
  const error = await launch(args).then(
    () => undefined,
    (failure) => failure,
  );
  expect(error).toBeInstanceOf(LaunchError);
  expect((error as LaunchError).code).toBe(exit);
  const lines = (error as LaunchError).stderr.trim().split('\n');
  return lines[lines.length - 1]!;
};

/** Every file below a directory with its bytes, to check that nothing was changed. */
const contents = async (path: string): Promise<Record<string, string>> => {
  const all: Record<string, string> = {};
  for (const name of (await readdir(path, { recursive: true })).sort()) {
    const file = join(path, name);
    all[name] = (await stat(file)).isDirectory() ? 'directory' : (await readFile(file)).toString('base64');
  }
  return all;
};

const fill = async (node: NodeProcess, from: number, to: number): Promise<void> => {
  const client = await NoriClient.connect({ endpoints: [node.rpc] });
  for (let i = from; i < to; i += 50) {
    await Promise.all(
      Array.from({ length: Math.min(50, to - i) }, (_, j) => client.put(`key ${i + j}`, `value ${i + j}`)),
    );
  }
  await client.close();
};

const logSegments = async (): Promise<string[]> => {
  const log = join(dir.path, 'store-0/raft');
  return (await readdir(log))
    .filter((name) => name.endsWith('.wal'))
    .sort()
    .map((name) => join(log, name));
};

describe('a data directory', () => {
  test('held by a live node is refused, naming the holder', async () => {
    const holder = await launch();
    const line = await refused(1);
    expect(line).toContain(`${holder.pid}`);
    const client = await NoriClient.connect({ endpoints: [holder.rpc] });
    await client.put('still', 'alive');
    await client.close();
  });

  test('whose name ends in a carriage return is used, with a warning', async () => {
    const made = await launch();
    await fill(made, 0, 1);
    await made.stop();
    const name = join(dir.path, 'data');
    await mkdir(`${name}\r`);
    for (const file of await readdir(dir.path)) {
      if (!file.startsWith('data')) await rename(join(dir.path, file), join(`${name}\r`, file));
    }
    const node = await launchNode(name);
    nodes.push(node);
    const client = await NoriClient.connect({ endpoints: [node.rpc] });
    expect((await client.get('key 0'))?.value).toBeDefined();
    await client.close();
    expect(node.log).toContain('rename that directory');
    expect(await readdir(dir.path)).toEqual(['data\r']);
  });

  test('with foreign files is refused and left unchanged', async () => {
    await writeFile(join(dir.path, 'precious.txt'), 'not yours');
    const before = await contents(dir.path);
    expect(await refused(4)).toContain('precious.txt');
    expect(await contents(dir.path)).toEqual(before);
  });

  test('that cannot be created is refused, naming it', async () => {
    const file = join(dir.path, 'file');
    await writeFile(file, '');
    const error = await launchNode(join(file, 'data')).then(
      () => undefined,
      (failure: unknown) => failure,
    );
    expect(error).toMatchObject({ code: 1 });
    expect((error as LaunchError).stderr.trim().split('\n')).toHaveLength(1);
    expect((error as LaunchError).stderr).toContain(join(file, 'data'));
  });

  test('of a newer format is refused and left unchanged', async () => {
    const node = await launch();
    await node.stop();
    const identity = JSON.parse(await readFile(join(dir.path, 'NORIKV'), 'utf8'));
    await writeFile(join(dir.path, 'NORIKV'), JSON.stringify({ ...identity, format: 99 }));
    const before = await contents(dir.path);
    expect(await refused(4)).toContain('99');
    expect(await contents(dir.path)).toEqual(before);
  });

  test('of another node is refused', async () => {
    const node = await launch(['--node-id', 'n7']);
    await node.stop();
    expect(await refused(4, ['--node-id', 'n8'])).toContain('n7');
  });
});

/** A segment without its preallocated zeros. */
const withoutRoom = (bytes: Buffer): Buffer => bytes.subarray(0, bytes.findLastIndex((byte) => byte !== 0) + 1);

describe('a damaged log', () => {
  test('with a torn tail starts, and logs how many bytes were truncated and where', async () => {
    const node = await launch();
    await fill(node, 0, 100);
    await node.kill();
    const segment = (await logSegments()).at(-1)!;
    const bytes = withoutRoom(await readFile(segment));
    const junk = Buffer.alloc(777, 0xa5);
    await writeFile(segment, Buffer.concat([bytes, junk]));
    const again = await launch(['--log-format', 'json']);
    expect(again.log).toContain('777');
    expect(again.log).toContain(segment);
    const client = await NoriClient.connect({ endpoints: [again.rpc] });
    for (let i = 0; i < 100; i++) {
      expect(new TextDecoder().decode((await client.get(`key ${i}`))!.value)).toBe(`value ${i}`);
    }
    await client.close();
  });

  test('with a flipped bit in a synced record does not start, naming file and offset', async () => {
    const node = await launch();
    await fill(node, 0, 200);
    await node.kill();
    const segment = (await logSegments()).at(-1)!;
    const bytes = await readFile(segment);
    bytes[Math.floor(withoutRoom(bytes).length / 3)]! ^= 0x10;
    await writeFile(segment, bytes);
    const line = await refused(4);
    expect(line).toContain(segment);
    expect(line).toMatch(/offset \d+/);
    expect((await readFile(segment)).equals(bytes)).toBe(true);
  });
});

describe('a damaged table', () => {
  test('fails the reads of its damaged block with file and offset, never with a wrong value', async () => {
    const node = await launch();
    await fill(node, 0, 2_000);
    expect(await node.stop()).toBe(0);
    const tables = join(dir.path, 'store-0/tables');
    const name = (await readdir(tables)).find((one) => one.endsWith('.sst'))!;
    const bytes = await readFile(join(tables, name));
    bytes[Math.floor(bytes.length / 4)]! ^= 0x01;
    await writeFile(join(tables, name), bytes);
    const again = await launch();
    const client = await NoriClient.connect({ endpoints: [again.rpc] });
    let failures = 0;
    for (let i = 0; i < 2_000; i++) {
      try {
        expect(new TextDecoder().decode((await client.get(`key ${i}`))!.value)).toBe(`value ${i}`);
      } catch (error) {
        expect(error).toMatchObject({ code: 'CORRUPTION' });
        expect((error as Error).message).toContain(name);
        expect((error as Error).message).toMatch(/offset \d+/);
        failures++;
      }
    }
    await client.close();
    expect(failures).toBeGreaterThan(0);
    expect(failures).toBeLessThan(500);
  });
});
