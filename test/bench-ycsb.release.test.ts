// Tests the parts of the `ycsb` benchmark that decide whether its figures mean anything: the request distributions, the
// verification of reads, and the counting of errors. It needs neither Go nor the peers.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { deflateRawSync } from 'node:zlib';
import { NoriClient } from 'norikv-client';
import { describe, expect, test } from 'vitest';
import { NodeProcess } from '../packages/norikv-server/test/node-process.js';
import { root } from './workspace.js';

/** The benchmarks are JavaScript without type declarations. */
const load = (path: string) => import(pathToFileURL(join(root, 'bench/src', path)).href);
const { keyOf, newValue, scramble, sortedIds, verifyScan, verifyValue } = await load('ycsb/records.mjs');
const { DISTRIBUTIONS, zeta } = await load('ycsb/distributions.mjs');
const { TASKS } = await load('ycsb/tasks.mjs');

const ignore = (): void => undefined;

describe('distributions', () => {
  const DRAWS = 100_000;

  /** Each drawn record with its share of the draws, most frequent first. The random numbers are evenly spaced. */
  const sharesOf = (name: string, counts: object): [number, number][] => {
    let drawn = 0;
    const draw = DISTRIBUTIONS[name](counts, () => (drawn++ + 0.5) / DRAWS);
    const shares = new Map<number, number>();
    while (drawn < DRAWS) {
      const record = draw();
      shares.set(record, (shares.get(record) ?? 0) + 1 / DRAWS);
    }
    return [...shares].sort((a, b) => b[1] - a[1]);
  };

  test("zeta of ten billion items is YCSB's precomputed constant", () => {
    expect(zeta(1e10)).toBeCloseTo(26.469028, 5);
  });

  test('zipfian gives the two hottest records their shares and scatters the rest', () => {
    const shares = sharesOf('zipfian', { loaded: 2e6 });
    expect(shares[0]![1]).toBeCloseTo(1 / 26.469, 4);
    expect(shares[1]![1]).toBeCloseTo(0.5 ** 0.99 / 26.469, 4);
    expect(shares.filter(([record]) => record < 1e6).length / shares.length).toBeCloseTo(0.5, 1);
    expect(shares.every(([record]) => record >= 0 && record < 2e6)).toBe(true);
  });

  test('latest prefers the newest acknowledged records', () => {
    const records = sharesOf('latest', { loaded: 1000, acknowledged: 1200 }).map(([record]) => record);
    expect(records.slice(0, 3)).toEqual([1199, 1198, 1197]);
    expect([Math.min(...records), Math.max(...records)]).toEqual([200, 1199]);
  });
});

describe('records', () => {
  const ids: Uint32Array = sortedIds(100);
  const entryOf = (id: number) => ({ key: Buffer.from(keyOf(id)), value: Buffer.from(newValue(id)) });
  const entriesAt = (...ranks: number[]) => ranks.map((rank) => entryOf(ids[rank]!));

  test('keys are distinct, and values do not compress', () => {
    expect(new Set(sortedIds(200_000)).size).toBe(200_000);
    const block = Buffer.concat(entriesAt(...new Array(32).keys()).map(({ value }) => value));
    expect(deflateRawSync(block).length).toBeGreaterThan(0.85 * block.length);
  });

  test("verification rejects a missing, damaged, truncated or other record's value", () => {
    const { value } = entryOf(7);
    verifyValue(7, value);
    expect(() => verifyValue(7, undefined)).toThrow('MISSING_KEY');
    expect(() => verifyValue(8, value)).toThrow('VALUE');
    expect(() => verifyValue(7, value.subarray(0, 1000))).toThrow('VALUE');
    value[1023]! ^= 1;
    expect(() => verifyValue(7, value)).toThrow('VALUE');
  });

  test('verification accepts later inserts in a scan, and a short scan at the end of the keys', () => {
    expect(() => verifyScan(ids, 5, 3, [...entriesAt(5), entryOf(ids[5]! + 1), ...entriesAt(6)])).not.toThrow();
    expect(() => verifyScan(ids, 98, 3, entriesAt(98, 99))).not.toThrow();
  });

  test.each([
    ['SCAN_GAP', [5, 7, 8]],
    ['SCAN_GAP', [6, 7, 8]],
    ['SCAN_ORDER', [4, 5, 6]],
    ['SCAN_ORDER', [5, 5, 6]],
    ['SCAN_LENGTH', [5, 6]],
    ['SCAN_LENGTH', [5, 6, 7, 8]],
  ])('verification reports %s if three keys from rank 5 are %j', (code, ranks) => {
    expect(() => verifyScan(ids, 5, 3, entriesAt(...ranks))).toThrow(code);
  });
});

test('the generator loads a node, reads it back, and counts the reads of a damaged record', async () => {
  const dir = await mkdtemp(join(tmpdir(), 'norikv-ycsb-'));
  const node = await NodeProcess.start(join(dir, 'node'));
  const client = await NoriClient.connect({ endpoints: [node.rpc] });
  try {
    const job = { from: 0, records: 1500, callers: 64 };
    expect(await TASKS.load(client, job, ignore)).toMatchObject({ count: 1500, attempts: 1500 });
    expect(await TASKS['read-back'](client, job, ignore)).toMatchObject({ count: 1500 });
    const scans = { ...job, loaded: 1500, shares: { scan: 1 }, scanMin: 5, scanMax: 5, distribution: 'uniform' };
    const open = { warmupCount: 70, warmupMs: 60_000, durationMs: 100, perSecond: 200, inFlightMax: 4 };
    expect(await TASKS.mix(client, { ...scans, ...open }, ignore)).toMatchObject({ warmedUp: 70, attempts: 90 });
    const long = (mode: string) => TASKS['long-scan'](client, { ...job, keys: 1500, mode, durationMs: 0 }, ignore);
    for (const mode of ['values', 'keys', 'count']) expect(await long(mode)).toMatchObject({ count: 1500 });
    await client.delete(keyOf(scramble(0)));
    expect((await long('keys')).errors).toEqual({ WRONG_SCAN_GAP: 2 });
    expect((await long('count')).errors).toEqual({ WRONG_SCAN_LENGTH: 2 });
    await client.put(keyOf(scramble(0)), 'damaged');
    expect((await TASKS['read-back'](client, job, ignore)).errors).toEqual({ WRONG_VALUE: 1 });
    const gets = { ...job, loaded: 1, shares: {}, distribution: 'uniform', warmupMs: 0, durationMs: 50 };
    const { count, attempts, errors } = await TASKS.mix(client, gets, ignore);
    expect([count, errors.WRONG_VALUE ?? 0]).toEqual([0, attempts]);
  } finally {
    await client.close();
    await node.stop();
    await rm(dir, { recursive: true, force: true });
  }
});
