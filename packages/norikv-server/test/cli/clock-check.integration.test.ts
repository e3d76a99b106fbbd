// The commands that turn an expiry into a TTL, on a machine whose clock is wrong.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startTestCluster, type TestCluster } from '../../src/testing.js';
import { newDestination, norikv, withDirectory } from './norikv.js';

const HOUR_MS = 3_600_000;

let cluster: TestCluster;
beforeAll(async () => {
  cluster = await startTestCluster({ nodes: 1 });
});
afterAll(() => cluster?.close());

const runWithSkew = (skewMs, args, row = {}) =>
  norikv([...args, '--endpoints', cluster.endpoints.join()], {
    env: { NODE_OPTIONS: `--import=data:text/javascript,(now=>Date.now=()=>now()+${skewMs})(Date.now)` },
    input: Buffer.from(JSON.stringify(row)),
  });

test.each([
  [2 * HOUR_MS, /clock is 2h( 0m)? ahead of that of 127/],
  [-2.5 * HOUR_MS, /clock is 2h (29|30)m behind that of 127/],
])('import writes no expiry by a clock that is off by %i ms', async (skewMs, message) => {
  const row = { key: 'session', value: 'v', expiresAtMs: Date.now() + HOUR_MS };
  const { code, stderr } = await runWithSkew(skewMs, ['import', '-'], row);
  expect([code, stderr]).toEqual([1, expect.stringMatching(/^norikv: CLOCKS_APART: .* Nothing was written\.\n$/)]);
  expect(stderr).toMatch(message);
  expect((await runWithSkew(0, ['get', 'session'])).code).toBe(3);
});

test.each([
  ['a key without an expiry, by any clock', 2 * HOUR_MS, {}],
  ['an expiry by a clock that is nearly right', 2000, { expiresAtMs: Date.now() + HOUR_MS }],
])('import writes %s', async (_, skewMs, fields) => {
  const { text } = await runWithSkew(skewMs, ['import', '-'], { key: 'other', value: 'v', ...fields });
  expect(text).toBe('Imported 1 of 1 row.\n');
});

test('undo plans nothing by a wrong clock', () =>
  withDirectory(async (dir) => {
    expect((await runWithSkew(0, ['backup', newDestination(dir)])).code).toBe(0);
    const { code, stderr } = await runWithSkew(2 * HOUR_MS, [
      'undo',
      '--from',
      dir,
      '--since',
      '3h',
      '--until',
      'latest',
      '--all',
    ]);
    expect([code, stderr]).toEqual([1, expect.stringMatching(/^norikv: CLOCKS_APART: /)]);
  }));
