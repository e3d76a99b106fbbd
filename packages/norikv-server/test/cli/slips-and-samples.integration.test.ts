// The warnings about slips, the dry run of a prefix delete, and `top --keys`, on a real node with one Raft group.
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { buildProgram } from '../../src/cli/program.js';
import { startTestCluster, type TestCluster } from '../../src/testing.js';
import { norikv } from './norikv.js';

const printed = vi.hoisted(() => []);
vi.mock('../../src/cli/output.js', async (original) => ({
  ...(await original()),
  writeOut: async (text) => void printed.push(text),
  writeError: (line) => void printed.push(`${line}\n`),
  writeResult: async (_, { plain }) => void printed.push(plain),
}));

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startTestCluster({ nodes: 1 });
  for (const key of ['t:1:a', 't:10:b', 't:1:\n', 'star*']) await cluster.client.put(key, 'v');
}, 30_000);

afterAll(() => cluster.close());

const run = async (...args: string[]): Promise<string> => {
  await buildProgram()
    .parseAsync([...args, '--endpoints', cluster.endpoints[0]], { from: 'user' })
    .catch(({ code }) => printed.push(code));
  return printed.splice(0).join('');
};

test('a dry run shows the count and both ends, and deletes nothing', async () => {
  expect(await run('delete', '--prefix', 't:1', '--dry-run')).toBe('Would delete 3 keys, from t:10:b to t:1:a');
  expect(await run('delete', '--prefix', 't:1:', '--dry-run')).toContain("from $'t:1:\\n' to");
  expect(await run('delete', '--all', '--dry-run')).toContain('4 keys');
  expect(await run('delete', 't:1:a', '--dry-run')).toBe('USAGE');
  expect(await cluster.client.count({})).toBe(4);
});

test.each([
  ['put n 1 --ttl 90000', /^WARNING: --ttl 90000 has no unit.*\(90 s\).*\nOK/],
  ['touch n --ttl 90000', /no unit.*\nOK/],
  ['increment n --ttl 90000', /no unit/],
  ['touch n --ttl 90000ms', /^OK/],
  ['delete --prefix t:*', /not a wildcard.*\nOK 0 deleted/],
  ['delete t:*', /not a wildcard.*\nNOT_FOUND/],
  ['get t:*', /not a wildcard.*\nNOT_FOUND/],
  ['scan --prefix t:*', /not a wildcard/],
  ['scan --prefix star*', /^star\*\tv\n$/],
  ['scan --count --prefix ', /--prefix is empty.*\n5/],
])('%s', async (line, output) => expect(await run(...line.split(' '))).toMatch(output));

test('empty input to put is written, with a warning', async () => {
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([]));
  expect(await run('put', 'n', '-').finally(() => stdin.mockRestore())).toMatch(/stdin was empty.*\nOK/);
  expect(await run('put', 'n', '')).toMatch(/^OK/);
});

test('an empty prefix exports and imports all keys, with a warning', { timeout: 30_000 }, async () => {
  const exported = await norikv(['export', '--prefix', '', '--endpoints', cluster.endpoints[0]]);
  const imported = await norikv(['import', '-', '--prefix', '', '--dry-run'], { input: exported.stdout });
  for (const { stderr } of [exported, imported]) expect(stderr).toContain('--prefix is empty');
  expect(imported.text).toContain('5 of 5');
});

test('a sample names the busy key and its conflicts', { timeout: 90_000 }, async () => {
  const db = cluster.client;
  let isOver = false;
  const callers = Array.from({ length: 24 }, async () => {
    while (!isOver) {
      await db.get(Uint8Array.of(0x1b, 0xff));
      await db.transact(async (tx) => tx.put('busy', await sleep(10, `${await tx.getString('busy')}`.slice(0, 1))));
    }
  });
  try {
    await vi.waitFor(async () => {
      const text = await run('top', '--keys', '--seconds', '2');
      expect(text).toMatch(/^Busiest keys\n.*\n.* 127\.0\.0\.1 +busy\n/);
      expect(text).toContain("$'\\x1b\\xff'");
      expect(text).toMatch(/Transaction conflicts\n.*\n(?!0 )[\d.]+ +[1-9]\d* +busy\n/);
      const { keys } = await (await fetch(`${cluster.httpEndpoints[0]}/meta/contention`)).json();
      expect(keys).toMatchObject([{ key: 'busy' }]);
    }, 30_000);
  } finally {
    isOver = true;
    await Promise.all(callers);
  }
});

// Without other load, which on a slow machine could delay a renewal until the lock is lost.
test('a sample names the holder of a lock that has a waiter', { timeout: 90_000 }, async () => {
  const held = await cluster.client.lock('lock:job', { ttlMs: 3000 });
  const waiter = cluster.client.lock('lock:job');
  try {
    await vi.waitFor(async () => {
      const text = await run('top', '--keys', '--seconds', '2');
      expect(text).toMatch(/Locks with waiters\n.*\n1 +\S+Z +127\.0\.0\.1 +lock:job\n/);
    }, 30_000);
  } finally {
    await Promise.all([held.release(), waiter.then((lock) => lock.release())]);
  }
});
