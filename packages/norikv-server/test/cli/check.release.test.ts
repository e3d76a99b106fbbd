// `norikv check` against three nodes in this process, whose files are edited while they are stopped. The tests build on
// each other.
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { create, toBinary } from '@bufbuild/protobuf';
import { nodeFileSystem } from 'nori-io';
import { inlineExecutor, Lsm } from 'nori-lsm';
import { freePorts, sleep } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { CheckResponseSchema, frameMessage } from 'norikv-protocol';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { AtomicFile } from '../../src/adapters/storage/atomic-file.js';
import { buildProgram } from '../../src/cli/program.js';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { norikv } from './norikv.js';

const GROUPS = 5;
const KEYS = 100;
const PATIENT = { timeout: 60_000, interval: 50 };
const NUMBERS = [1, 2, 3];

interface Printed {
  readonly verdict: string;
  readonly groups: readonly { group: number; verdict: string; replicas: { verdict: string; rebuilt: boolean }[] }[];
}

const dir = await mkdtemp(join(tmpdir(), 'norikv-check-'));
const free = await freePorts(4 * NUMBERS.length);
const ports = NUMBERS.map((_, at) => {
  const [rpc, http, peer, gossip] = free.slice(4 * at) as [number, number, number, number];
  return { rpc, http, peer, gossip };
});
const endpoints = ports.map(({ rpc }) => `127.0.0.1:${rpc}`);
const nodes = new Map<number, RunningNode>();
const errors: string[] = [];
let client: NoriClient;

const start = async (number: number): Promise<void> => {
  const config = testConfig(ports, number - 1, `n${number}`, join(dir, `n${number}`), undefined);
  const logger = { ...silentLogger, error: (_fields: unknown, message: string) => void errors.push(message) };
  const executor = inlineExecutor(nodeFileSystem);
  nodes.set(number, await startNode({ ...config, replicationGroups: GROUPS }, { logger, executor }));
};

const page = async (number: number, path: string): Promise<string> =>
  (await fetch(`http://${nodes.get(number)!.httpAddress}${path}`)).text();

const isReady = async (number: number): Promise<boolean> =>
  (await fetch(`http://${nodes.get(number)!.httpAddress}/readyz`)).ok;

const allReady = (): Promise<void> =>
  vi.waitFor(async () => expect(await Promise.all(NUMBERS.map(isReady))).toEqual([true, true, true]), PATIENT);

const divergedOn = async (number: number): Promise<number> =>
  Number(/^norikv_diverged_replicas\S* (\d+)/m.exec(await page(number, '/metrics'))![1]);

const whileStopped = async (number: number, edit: (storeDir: string) => Promise<void>): Promise<void> => {
  await nodes.get(number)!.stop('test');
  await edit(join(dir, `n${number}`, 'store-0')).finally(() => start(number));
  await allReady();
};

type Edit = (db: Lsm, key: Uint8Array, stored: Buffer) => Promise<unknown>;

/** Changes the first key of each given group. A stored value is term, index and the user's bytes. */
const editTree = (edits: Readonly<Record<number, Edit>>) => async (storeDir: string) => {
  // By the wall clock, compaction would drop keys that are still live in their group's time.
  const expiry = { readNowMs: () => Date.now(), durableNowMs: () => 0 };
  const executor = inlineExecutor(nodeFileSystem);
  const db = await Lsm.open({ dir: join(storeDir, 'tables'), wal: false, expiry, executor });
  for (const [group, edit] of Object.entries(edits)) {
    const cursor = db.cursor({ gte: Uint8Array.of(0, Number(group)) });
    const [key, stored] = [cursor.key, Buffer.from(cursor.value)];
    cursor.close();
    await edit(db, key, stored);
  }
  await db.flush();
  await db.close();
};

const check = (...flags: string[]) => norikv(['check', ...flags, '--endpoints', endpoints.join(',')]);

beforeAll(async () => {
  const initialized = norikv(['init', '--endpoints', endpoints.join(',')]);
  await Promise.all(NUMBERS.map(start));
  expect(await initialized).toMatchObject({ code: 0 });
  client = await NoriClient.connect({ endpoints, timeoutMs: 60_000 });
  await Promise.all(Array.from({ length: KEYS }, (_, at) => client.put(`key ${at}`, 'value')));
  await allReady();
});

afterAll(async () => {
  await client?.close();
  await Promise.all(Array.from(nodes.values(), (node) => node.stop('test')));
  await rm(dir, { recursive: true, force: true });
});

test.each([
  [['--group', '1,x'], '--group: "x" is not allowed'],
  [['--group', '1025'], 'allowed: a whole number from 0 to 1024'],
  [['--max-mb-per-s', '-1'], '--max-mb-per-s: "-1" is not allowed'],
])('rejects %j', async (flags, message) => {
  const args = ['check', ...flags, '--endpoints', endpoints.join(',')];
  await expect(buildProgram().parseAsync(args, { from: 'user' })).rejects.toThrow(message);
});

test('equal replicas exit with 0, only a check of all counts as passed, and an unknown group is an error', async () => {
  const hasPassed = async (number: number): Promise<boolean> =>
    /^norikv_last_check_timestamp_seconds\S* [1-9]/m.test(await page(number, '/metrics'));
  expect(await check('--group', '0')).toMatchObject({ code: 0 });
  expect(await Promise.all(NUMBERS.map(hasPassed))).toEqual([false, false, false]);
  expect(await check()).toMatchObject({ code: 0, text: 'EQUAL 6 Raft groups, 100 keys, 1.1 KiB\n' });
  expect(await Promise.all(NUMBERS.map(hasPassed))).toEqual([true, true, true]);
  expect(await check('--group', '1, 6')).toMatchObject({ code: 1, stderr: expect.stringContaining('no Raft group 6') });
});

test('finds a changed value, version or expiry, and a missing or extra key', async () => {
  await whileStopped(
    3,
    editTree({
      1: (db, key, stored) => db.put(key, stored.fill('!', stored.length - 1)),
      2: (db, key, stored) => db.put(key, stored.fill(99, 0, 1)),
      3: (db, key, stored) => db.put(key, stored, { ttlMs: 3_600_000 }),
      4: (db, key) => db.delete(key),
      5: (db, key, stored) => db.put(Buffer.concat([key, Buffer.from('!')]), stored),
    }),
  );
  const { code, text, stderr } = await check();
  expect(code).toBe(6);
  expect(text).toMatch(/^(Raft group [1-5] at log index \d+: the minority n3 .* n1 .* n2 .*\n){5}DIVERGED 5 of 6 /);
  expect(stderr).toContain('norikv: REPLICAS_DIVERGED: Run norikv check --repair');
  expect(await Promise.all(NUMBERS.map(divergedOn))).toEqual([0, 0, 5]);
  expect(errors.filter((message) => message.includes('differs from the majority'))).toHaveLength(5);
});

test('a diverged replica is still reported after a restart, and serves no read', async () => {
  await whileStopped(3, async () => {});
  expect(await divergedOn(3)).toBe(5);
  await expect.poll(() => page(3, '/health'), PATIENT).toContain('REPLICA_DIVERGED');
  const values = await Promise.all(Array.from({ length: KEYS }, (_, at) => page(3, `/kv/key%20${at}`)));
  expect(new Set(values)).toEqual(new Set(['value']));
});

test('--repair rebuilds the minority while writes succeed', async () => {
  let isRepairing = true;
  const writes = (async () => {
    for (let at = 0; isRepairing; at++) {
      await client.put(`short-lived ${at % 50}`, 'value', { ttlMs: 50 });
      await sleep(10);
    }
  })();
  const { code, text } = await check('--repair', '-o', 'json').finally(() => (isRepairing = false));
  await writes;
  const { verdict, groups } = JSON.parse(text) as Printed;
  expect([code, verdict]).toEqual([0, 'equal']);
  expect(groups.map(({ replicas }) => replicas[2]!.rebuilt)).toEqual([false, true, true, true, true, true]);
  expect(await divergedOn(3)).toBe(0);
});

test('--repair changes nothing without a majority, and a node that is down makes a check incomplete', async () => {
  await whileStopped(2, editTree({ 1: (db, key) => db.delete(key) }));
  await whileStopped(1, async () => {
    const disputed = await check('--repair', '--group', '1', '-o', 'table');
    expect(disputed.code).toBe(6);
    expect(disputed.text).toMatch(/n1 +unchecked .* down or unreachable\n.*n2 +disputed .*\n.*n3 +disputed /);
    expect(disputed.stderr).toContain('was not changed: check it again when all its replicas are available');
    expect(await check('--group', '0', '--group', '2')).toMatchObject({
      code: 7,
      text:
        'Raft groups 0, 2: n1 was not checked: the node is down or unreachable\n' +
        'INCOMPLETE 0 of 2 Raft groups fully checked\n',
    });
  });
  expect(await check('--repair', '--group', '1')).toMatchObject({
    code: 0,
    text: expect.stringContaining('Raft group 1: n2 differed from the majority, and was rebuilt\nEQUAL 1 Raft group, '),
  });
  expect(await Promise.all(NUMBERS.map(divergedOn))).toEqual([0, 0, 0]);
});

test('finds a diverged replica of the meta group', async () => {
  await whileStopped(3, async (storeDir) => {
    const file = new AtomicFile(nodeFileSystem, join(storeDir, 'meta'));
    const bytes = Buffer.from((await file.load())!);
    // The HTTP address of n1, which gossip overrides.
    bytes.write('2', bytes.indexOf(`127.0.0.1:${ports[0]!.http}`) + '127.0.0.'.length);
    await file.save(bytes);
  });
  const { code, text, stderr } = await check('--group', '0', '--repair');
  expect(code).toBe(6);
  expect(text).toMatch(/the minority n3 differs from n1, n2\n.*n3 was not rebuilt: a replica of the meta group/);
  expect(stderr).toContain('Replace the node');
});

/** Serves one response to every request while `use` runs. */
const withServer = async (status: number, body: Uint8Array, use: (endpoint: string) => Promise<void>) => {
  const headers = status === 200 ? { 'content-type': 'application/connect+proto' } : {};
  const server = createServer((_request, response) => response.writeHead(status, headers).end(body));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await use(`127.0.0.1:${(server.address() as AddressInfo).port}`).finally(() => server.close());
};

test('names a server that is no node', () =>
  withServer(404, new Uint8Array(), async (endpoint) => {
    const { code, stderr } = await norikv(['check', '--endpoints', endpoint]);
    expect([code, stderr]).toEqual([1, expect.stringContaining(`${endpoint} is not the client port of a node`)]);
  }));

test('continues through the next endpoint if the coordinator fails, and is incomplete without one', () => {
  const plan = create(CheckResponseSchema, { event: { case: 'plan', value: { groups: [1, 2] } } });
  return withServer(200, frameMessage(toBinary(CheckResponseSchema, plan)), async (endpoint) => {
    const [continued, alone] = await Promise.all([
      norikv(['check', '--endpoints', `${endpoint},${endpoints[0]}`]),
      norikv(['check', '--endpoints', endpoint]),
    ]);
    expect(continued).toMatchObject({ code: 0, text: expect.stringMatching(/^EQUAL 2 Raft groups/) });
    expect(alone).toMatchObject({
      code: 7,
      text: expect.stringContaining(`Raft groups 1, 2: not checked: ${endpoint}`),
    });
  });
});

test('does not continue with the new groups of a split', () => {
  const plan = create(CheckResponseSchema, { event: { case: 'plan', value: { groups: [1], groupCount: 1 } } });
  return withServer(200, frameMessage(toBinary(CheckResponseSchema, plan)), async (endpoint) => {
    const result = await norikv(['check', '--endpoints', `${endpoint},${endpoints[0]}`]);
    expect(result).toMatchObject({ code: 7, text: expect.stringContaining('has been split meanwhile') });
  });
});
