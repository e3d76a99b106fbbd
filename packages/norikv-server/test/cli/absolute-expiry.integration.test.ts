// Absolute expiries through REST and the command, also on a machine whose clock is wrong.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startTestCluster, type TestCluster } from '../../src/testing.js';
import { newDestination, norikv, withDirectory } from './norikv.js';

const HOUR_MS = 3_600_000;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startTestCluster({ nodes: 1 });
});
afterAll(() => cluster?.close());

const run = (args: string[], skewMs = 0, rows: object[] = []) =>
  norikv([...args, '--endpoints', cluster.endpoints.join()], {
    env: { NODE_OPTIONS: `--import=data:text/javascript,(now=>Date.now=()=>now()+${skewMs})(Date.now)` },
    input: Buffer.from(JSON.stringify(rows)),
  });

const expiryOf = async (key: string) => (await cluster.client.get(key))?.expiresAtMs;

test('every route and command that puts takes an absolute expiry', async () => {
  const expiresAtMs = Date.UTC(2090, 0, 1, 0, 0, 0, 123);
  const send = async (method: string, path: string, body: unknown) => {
    const headers = { 'content-type': 'application/json' };
    return (await fetch(`${cluster.httpEndpoints[0]}${path}`, { method, headers, body: JSON.stringify(body) })).status;
  };
  const txn = (key: string, more = {}) => ({ writes: [{ type: 'put', key, value: '', expiresAtMs, ...more }] });
  await send('PUT', `/kv/query?expires_at_ms=${expiresAtMs}&if_absent=true`, '');
  for (const atomic of [true, false])
    await send('POST', `/kv?atomic=${atomic}`, [
      { op: 'put', key: `${atomic}`, value: '', expires_at_ms: expiresAtMs },
    ]);
  await send('POST', '/txn', txn('route'));
  await run(['txn', JSON.stringify(txn('command'))]);
  await run(['put', 'flag', '', '--expires-at', '2090-01-01 01:00:00.123 +01:00']);
  await cluster.client.put('fraction', '', { expiresAtMs: expiresAtMs - 0.9 });
  for (const key of ['query', 'true', 'false', 'route', 'command', 'flag', 'fraction'])
    expect(await expiryOf(key), key).toBe(expiresAtMs);
  expect(await send('PUT', `/kv/query?expires_at_ms=${expiresAtMs}&ttl_ms=5`, '')).toBe(400);
  expect(await send('POST', '/txn', txn('route', { keepTtl: true }))).toBe(400);
});

test.each([2 * HOUR_MS, -2 * HOUR_MS])('import is exact by a clock that is off by %i ms', async (skewMs) => {
  const expiresAtMs = Date.now() + HOUR_MS;
  await cluster.client.put('stale', 'current');
  const { text } = await run(['import', '-'], skewMs, [
    { key: 'live', value: 'v', expiresAtMs },
    { key: 'stale', value: 'v', expiresAtMs: Date.now() - HOUR_MS },
  ]);
  expect(text).toBe('Imported 1 of 2 rows (skipped: 1 expired).\n');
  expect(await expiryOf('live')).toBe(expiresAtMs);
  expect(await cluster.client.get('stale', { as: 'text' })).toMatchObject({ value: 'current' });
});

test('undo is exact by a wrong clock', () =>
  withDirectory(async (dir) => {
    const expiresAtMs = Date.now() + HOUR_MS;
    await cluster.client.put('undo:a', 'v', { expiresAtMs });
    await run(['backup', newDestination(dir)]);
    await cluster.client.put('undo:a', 'v', { expiresAtMs: 1 });
    await run(['backup', dir]);
    const undo = ['undo', '--yes', '--from', dir, '--since', 'b1', '--until', 'b2', '--prefix', 'undo:'];
    expect((await run(undo, 2 * HOUR_MS)).text).toContain('OK 1 restored');
    expect(await expiryOf('undo:a')).toBe(expiresAtMs);
  }));
