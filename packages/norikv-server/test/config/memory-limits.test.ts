import { expect, test } from 'vitest';
import { heapLimitBytes } from '../../src/adapters/process/heap-usage.js';
import { budgetBytesOf, planMemory, shareOfWorker, sizeForLimits } from '../../src/config/memory-budget.js';
import { checkRelations, LIMITS, limitsOf, memoryLimitsFor, reserveOf } from '../../src/domain/memory-limits.js';

const MIB = 1024 * 1024;

/** Code, the young generation, threads and the index of the log. */
const RUNTIME_BYTES = [112 * MIB, 32 * MIB];
/** The two caches of changes for watches. */
const CACHE_BYTES = [4 * MIB, 4 * MIB];

const hasReserve = ([, { sharing }]) => sharing === 'reserve' || sharing === 'budget';
const sumOf = (...values) => values.reduce((sum, value) => sum + value, 0);

/**
 * The shares of a container, and of its heap, that are in use when plain requests and one feature reach all limits.
 * @param reservesOf adds up the reserves that are used up too. Default: the largest one
 */
const sharesOf = (mib, feature, reservesOf = Math.max) => {
  const memory = { usableBytes: mib * MIB, heapBytes: (mib * MIB) / 2 };
  const plan = planMemory(budgetBytesOf(undefined, { ...memory, isLimited: true }));
  const limits = memoryLimitsFor(sizeForLimits(memory, plan.memoryBudgetBytes));
  const rows = Object.entries(LIMITS).filter(([, row]) => row.feature === undefined || row.feature === feature);
  const [allBytes, heapBytes] = [0, 1].map(
    (i) =>
      rows.reduce((sum, [name, { cost }]) => sum + limits[name] * cost[i], RUNTIME_BYTES[i] + CACHE_BYTES[i]) +
      reservesOf(...rows.filter(hasReserve).map(([name, { cost }]) => reserveOf(name, limits[name]) * cost[i])),
  );
  const storageBytes = 3 * plan.memtableBytes + 1.25 * plan.blockCacheBytes;
  return [(allBytes + storageBytes) / memory.usableBytes, heapBytes / memory.heapBytes];
};

test.each([512, 640, 768, 1024, 1536, 1792, 2048, 4096])(
  'all that plain gets and puts can fill fits a container of %i MiB, and its heap',
  (mib) => expect(Math.max(...sharesOf(mib))).toBeLessThan(1),
);

test.each([512, 640, 768, 1024])('a container of %i MiB also fits all limits of any one feature', (mib) => {
  for (const feature of new Set(Object.values(LIMITS).map((row) => row.feature))) {
    expect(Math.max(...sharesOf(mib, feature)), feature).toBeLessThan(1);
  }
});

test.each(['transactions', 'watches', 'locks'])(
  '512 MiB also fit all reserves beside the limits of %s (rule 28)',
  (feature) => expect(Math.max(...sharesOf(512, feature, sumOf))).toBeLessThan(1),
);

test('the relations between the limits hold at every size', () => {
  for (let mib = 64; mib < 32_768; mib = Math.ceil(mib * 1.05)) expect(() => memoryLimitsFor(mib * MIB)).not.toThrow();
});

test('a forwarding share that does not follow admission breaks a relation', () => {
  const limits = { ...memoryLimitsFor(1024 * MIB), forwardedOperations: 3 * 16_384 };
  expect(() => checkRelations(limits)).toThrow('all operations of a stream');
});

test.each([
  { name: 'a container', usable: 2048, heap: 1024, budget: 1024, size: 2048 },
  { name: 'a small heap', usable: 8192, heap: 256, budget: 2048, size: 512 },
  { name: 'a small budget', usable: 8192, heap: 4096, budget: 256, size: 1024 },
  { name: 'large caches', usable: 2048, heap: 1024, budget: 1536, size: 1536 },
  { name: 'several workers', usable: 4096, heap: 2048, budget: 480, workers: 4, size: 1024 },
])('the limits follow $name', ({ usable, heap, budget, workers, size }) => {
  const memory = shareOfWorker({ usableBytes: usable * MIB, heapBytes: heap * MIB }, workers);
  expect(sizeForLimits(memory, budget * MIB)).toBe(size * MIB);
});

test('2 GiB have the full limits of the features, and less than 512 MiB those of 512', () => {
  const { watches, lockWaiters, preparedBytes } = limitsOf({});
  expect(memoryLimitsFor(2048 * MIB)).toMatchObject({ watches, lockWaiters, preparedBytes, dedupBytes: 512 * MIB });
  expect(memoryLimitsFor(64 * MIB)).toEqual(memoryLimitsFor(512 * MIB));
});

test.each(['--max-semi-space-size=32', '--max-old-space-size=100 --max_old_space_size=256'])(
  "the heap's limit omits the young generation with %s",
  (options) => expect(heapLimitBytes(options, 352 * MIB)).toBe(256 * MIB),
);
