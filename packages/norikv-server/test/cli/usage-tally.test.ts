import { Rng, seedFromEnv, VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { UsageTally } from '../../src/cli/usage/tally.js';

test('keeps the largest prefixes and keys, and counts every key once', async () => {
  const rng = new Rng(seedFromEnv());
  const descending = (numbers: Iterable<number>): number[] => [...numbers].sort((a, b) => b - a);
  for (let depth = 0; depth < 4; depth++) {
    const randomKey = (): string => `é${Array.from({ length: rng.int(8) }, () => rng.pick([...'1az:/'])).join('')}`;
    const entries = [...new Set(Array.from({ length: 500 }, randomKey))]
      .sort()
      .map((key) => ({ key: Buffer.from(key), value: rng.bytes(rng.int(50)), expiresAtMs: rng.pick([undefined, 1]) }));
    const pattern = new RegExp(`^é(?:(?:[:/]*[^:/]+[:/]){${depth}}|.*[:/]|)`);
    const sums = new Map<string, number>();
    for (const { key, value } of entries) {
      const [prefix] = pattern.exec(String(key));
      sums.set(prefix, (sums.get(prefix) ?? 0) + key.length + value.length);
    }
    const tally = new UsageTally({ prefix: 'é', separators: ':/', depth, limit: 5 });
    await tally.read(entries, 0, new VirtualClock());
    const { prefixes, others, largest, total } = tally;
    expect(prefixes.map(({ bytes }) => bytes)).toEqual(descending(sums.values()).slice(0, 5));
    expect(prefixes.length + others.prefixes).toBe(sums.size);
    expect(prefixes.reduce((sum, { keys }) => sum + keys, others.keys)).toBe(entries.length);
    expect(total.keysWithoutTtl).toBe(entries.filter(({ expiresAtMs }) => !expiresAtMs).length);
    expect(largest.map(({ bytes }) => bytes)).toEqual(
      descending(entries.map(({ key, value }) => key.length + value.length)).slice(0, 10),
    );
  }
});

test('reads no faster than its limit', async () => {
  const clock = new VirtualClock();
  const tally = new UsageTally({ prefix: '', separators: ':', depth: 1, limit: 5 });
  const entries = Array.from({ length: 30 }, (_, at) => ({ key: Uint8Array.of(at), value: new Uint8Array(999) }));
  const reading = tally.read(entries, 10_000, clock);
  await clock.advanceAsync(950);
  expect(tally.total.keys).toBe(10);
  await clock.advanceAsync(2100);
  await reading;
});
