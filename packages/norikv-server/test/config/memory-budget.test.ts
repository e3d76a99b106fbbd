import { describe, expect, test } from 'vitest';
import { loadConfig } from '../../src/config/load.js';
import type { MachineMemory } from '../../src/config/machine-memory.js';
import { budgetBytesOf, memoryProblem, planMemory } from '../../src/config/memory-budget.js';
import { parseMemorySize } from '../../src/config/memory-size.js';
import { configRows } from '../../src/config/print.js';

const MIB = 1024 * 1024;
const machine = (mib: number): MachineMemory => ({ usableBytes: mib * MIB, isLimited: false });
const container = (mib: number): MachineMemory => ({ usableBytes: mib * MIB, isLimited: true });
const load = (memory: MachineMemory, flags: Record<string, string> = {}, yaml = '') =>
  loadConfig({ flags: { config: 'norikv.yaml', ...flags }, env: {}, memory, readText: async () => yaml });

describe('the syntax of a budget', () => {
  test.each([
    ['512MiB', { bytes: 512 * MIB }],
    ['512 mib', { bytes: 512 * MIB }],
    ['512Mi', { bytes: 512 * MIB }],
    ['1.5g', { bytes: 1536 * MIB }],
    ['4GB', { bytes: 4e9 }],
    ['1073741824', { bytes: 1024 * MIB }],
    ['25%', { share: 0.25 }],
    ['.25', { share: 0.25 }],
  ])('accepts %s', (text, size) => expect(parseMemorySize(text)).toEqual(size));

  test.each(['', '512', '0', '1', '0%', '101%', '-1GiB', '1,5G', '1e9', '0.5b', '1GiB2', '99999999t'])(
    'rejects "%s"',
    (text) => expect(parseMemorySize(text)).toBeUndefined(),
  );

  test('a number without its unit is refused with examples', async () => {
    await expect(load(machine(8192), {}, 'memory-budget: 512')).rejects.toThrow(/norikv.yaml:1.*such as 512MiB/);
  });
});

describe('the default budget', () => {
  test.each([
    [machine(16_384), 1, 4096],
    [machine(1024), 1, 384],
    [container(4096), 1, 2048],
    [container(512), 1, 320],
    [container(256), 1, 256],
    [machine(16_384), 4, 1024],
    [machine(2048), 3, 384],
    [container(900), 3, 300],
  ])('of %o for %i nodes is %i MiB each', (memory, nodes, mib) => {
    expect(budgetBytesOf(undefined, memory, nodes)).toBe(mib * MIB);
  });
});

describe('the sizes', () => {
  test('fit every budget from the minimum on, and never shrink as it grows', () => {
    let last = planMemory(320 * MIB);
    for (let mib = 320; mib <= 8192; mib += 16) {
      const plan = planMemory(mib * MIB);
      expect(memoryProblem(plan, machine(8192)), `${mib} MiB`).toBeUndefined();
      expect(plan.memtableBytes).toBeGreaterThanOrEqual(last.memtableBytes);
      expect(plan.blockCacheBytes).toBeGreaterThanOrEqual(last.blockCacheBytes);
      last = plan;
    }
    expect(last).toMatchObject({ memtableBytes: 128 * MIB, blockCacheBytes: 1024 * MIB });
  });

  test('are shown by config print', async () => {
    const rows = configRows(await load(container(2048), { 'memory-budget': '50%' }));
    expect(rows.filter(([key]) => /^(memory-budget|memtable-mb|block-cache-mb)$/.test(key!))).toEqual([
      ['memory-budget', '1024 MiB', 'flag --memory-budget'],
      ['memtable-mb', '64 MiB', 'default'],
      ['block-cache-mb', '358 MiB', 'default'],
    ]);
  });

  test('that are given win, and the other one makes room', async () => {
    const memory = container(2048);
    const { config: memtable } = await load(memory, { 'memtable-mb': '200' });
    expect(memtable).toMatchObject({ memtableBytes: 200 * MIB, blockCacheBytes: 32 * MIB });
    const { config: cache } = await load(memory, { 'block-cache-mb': '464' });
    expect(cache).toMatchObject({ memtableBytes: 20 * MIB, blockCacheBytes: 464 * MIB });
    expect(cache.pinnedAllowanceBytes).toBeUndefined();
  });

  test('follow the budget again if a flag says auto', async () => {
    const { config } = await load(container(2048), { 'memtable-mb': 'AUTO' }, 'memtable-mb: 8');
    expect(config.memtableBytes).toBe(64 * MIB);
  });
});

test.each([
  [machine(24_576), {}, 7680],
  [machine(24_576), { 'memory-budget': '100%' }, 16_896],
  [container(4096), {}, 1536],
  [container(4096), { 'memory-budget': '1GiB' }, 2304],
  [container(4096), { 'memory-budget': '8GiB' }, 1536],
  [container(1024), { 'block-cache-mb': '2048' }, 0],
])('%o with %o leaves %i MiB of page cache for tables', async (memory, flags, mib) => {
  expect((await load(memory, flags)).config.pageCacheBytes).toBe(mib * MIB);
});

describe('the warning names the fix for', () => {
  test('a limit below the minimum', () => {
    expect(memoryProblem(planMemory(256 * MIB), container(256))).toMatch(/Raise the memory limit of 256 MiB$/);
  });

  test('a budget above the limit', () => {
    expect(memoryProblem(planMemory(2048 * MIB), container(1024))).toMatch(/Lower memory-budget$/);
  });

  test('given sizes that are too large', () => {
    const plan = planMemory(1024 * MIB, { blockCacheBytes: 2048 * MIB });
    expect(memoryProblem(plan, machine(8192))).toMatch(/Raise memory-budget, or lower .*block-cache-mb \(2048\)/);
  });

  test('indexes and filters that have outgrown the budget', () => {
    const plan = planMemory(1024 * MIB);
    expect(memoryProblem(plan, machine(8192), 300 * MIB)).toBeUndefined();
    expect(memoryProblem(plan, machine(8192), 400 * MIB)).toMatch(
      /or spread the data .*: indexes and filters take 400 MiB/,
    );
  });
});
