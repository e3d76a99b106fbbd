// Mistaken arguments, the dry run of a prefix delete, and `top --keys`, on a real node with one Raft group.
import { globalAgent } from 'node:http';
import { Readable } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { buildProgram } from '../../src/cli/program.js';
import { startTestCluster, type TestCluster } from '../../src/testing.js';

const printed = vi.hoisted(() => []);
vi.mock('../../src/cli/output.js', async (original) => ({
  ...(await original()),
  writeOut: async (text) => void printed.push(text),
  writeText: async (text) => void printed.push(text),
  writeError: (line) => void printed.push(`${line}\n`),
  writeResult: async (_, { plain }) => void printed.push(plain),
}));

let cluster: TestCluster;

beforeAll(async () => {
  cluster = await startTestCluster({ nodes: 1 });
  for (const key of ['t:1:a', 't:10:b', 't:1:\n', 'star*']) await cluster.client.put(key, 'v');
}, 30_000);

afterAll(() => {
  // The `StopSignal` of an import has unreferenced vitest's channel, so the worker could end before it has reported.
  process.channel?.ref();
  return cluster.close();
});

const run = async (...args: string[]): Promise<string> => {
  await buildProgram()
    .parseAsync(args[0] === 'history' ? args : [...args, '--endpoints', cluster.endpoints[0]], { from: 'user' })
    .catch(({ code, message }) => printed.push(`${code}: ${message}`));
  return printed.splice(0).join('');
};

test('a dry run shows the count and both ends, and deletes nothing', async () => {
  expect(await run('delete', '--prefix', 't:1', '--dry-run')).toBe('Would delete 3 keys, from t:10:b to t:1:a');
  expect(await run('delete', '--prefix', 't:1:', '--dry-run')).toContain("from $'t:1:\\n' to");
  expect(await run('delete', '--all', '--dry-run')).toContain('4 keys');
  expect(await run('delete', 't:1:a', '--dry-run')).toMatch(/^USAGE/);
  expect(await cluster.client.count({})).toBe(4);
});

test.each([
  ['put n 1 --ttl 90000ms', /^OK/],
  ['put n 2 --ttl 90000', /^USAGE.*with a unit/],
  ['touch n --ttl 90000', /^USAGE.*with a unit/],
  ['increment n --ttl 90000', /^USAGE.*with a unit/],
  ['get n --consistency stale_ok --max-staleness 5', /^USAGE.*with a unit/],
  ['history --from none --interval 5', /^USAGE.*with a unit/],
  ['delete --prefix t:*', /^OK 0 deleted/],
  ['delete t:*', /^NOT_FOUND.*not a wildcard/],
  ['get t:*', /^NOT_FOUND.*not a wildcard/],
  ['scan --prefix t:* --count', /^0/],
  ['scan --start= --after= --end= --count', /^5/],
  ['scan --start z --end a --limit Infinity --count', /^0/],
  ['scan --start z --end a', /^$/],
  ['delete --start z --end a', /^OK 0 deleted/],
  ['put dash \u2014if-absent --ttl 0.5ms', /^OK/],
  ['scan --prefix star*', /^star\*\tv\n$/],
])('%s', async (line, output) => expect(await run(...line.split(' '))).toMatch(output));

test.each([
  ['import', '-'],
  ['txn', '-'],
])('%s refuses an empty standard input', async (...args) => {
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([]));
  expect(await run(...args).finally(() => stdin.mockRestore())).toMatch(/is empty/);
  expect(await cluster.client.getString('n')).toBe('1');
});

test('put stores an empty standard input', async () => {
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([]));
  expect(await run('put', 'empty', '-').finally(() => stdin.mockRestore())).toMatch(/^OK/);
  expect(await cluster.client.getString('empty')).toBe('');
});

test('an import of the JSON of a scan keeps the expiry', async () => {
  const scanned = await run('scan', '--prefix', 'n', '-o', 'json');
  const input = Readable.from([Buffer.from(scanned.replace('"n"', '"copy"'))]);
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(input);
  expect(await run('import', '-').finally(() => stdin.mockRestore())).toContain('1 of 1');
  expect((await cluster.client.get('copy')).expiresAtMs).toBeGreaterThan(Date.now());
});

test('no request to a node goes through the global agent, which may use a proxy', async () => {
  const request = vi.spyOn(globalAgent, 'addRequest');
  onTestFinished(() => request.mockRestore());
  expect(await run('status')).toContain('n1');
  expect(await run('top', '--once')).toContain('n1');
  expect(await run('top', '--keys', '--seconds', '1')).toContain('Busiest keys');
  expect(request).not.toHaveBeenCalled();
}, 30_000);

test('status fails for endpoints of different clusters', { timeout: 60_000 }, async () => {
  const other = await startTestCluster({ nodes: 1 });
  onTestFinished(() => other.close());
  for (const flags of [[], ['--cluster']])
    expect(await run('status', ...flags, '--endpoints', other.endpoints[0])).toContain('CLUSTER_MISMATCH');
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
