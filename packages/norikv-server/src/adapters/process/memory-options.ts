// Memory options that must be set when a node's process starts.
//
// - `GLIBC_TUNABLES` makes malloc use huge pages, which makes writes about 20% faster. With little memory, it
//   also has all threads share one arena, and returns the buffers of large values to the system when they are freed.
// - The semi-space sizes let the garbage of one burst of requests die before V8 promotes it. A maximum of 8 MiB
//   gives 8% fewer writes, and 64 MiB no more than 32. The minimum keeps the young generation from shrinking when idle.

const LARGE_PAGES = 'glibc.malloc.hugetlb=1';
const SMALL_MEMORY_BYTES = 1024 * 1024 * 1024;
const FRUGAL = 'glibc.malloc.arena_max=1:glibc.malloc.mmap_threshold=524288:glibc.malloc.trim_threshold=8388608';

const YOUNG_GENERATION = ['--min-semi-space-size=8', '--max-semi-space-size=32'];

export const hasMemoryOptions = (options: readonly string[]): boolean =>
  options.some((option) => option.includes('semi-space-size'));

/** Adds these to Node.js options. A semi-space size among them replaces both of ours. */
export const memoryOptions = (options: readonly string[]): readonly string[] =>
  hasMemoryOptions(options) ? options : [...YOUNG_GENERATION, ...options];

/** Adds `GLIBC_TUNABLES` to an environment, unless it has a value other than that of the unit and the image. */
export const memoryEnvironment = <Env extends Readonly<Record<string, string | undefined>>>(
  env: Env,
  usableBytes = Number.POSITIVE_INFINITY,
): Env => {
  const given = env.GLIBC_TUNABLES ?? LARGE_PAGES;
  const isFrugal = given === LARGE_PAGES && usableBytes < SMALL_MEMORY_BYTES;
  return { ...env, GLIBC_TUNABLES: isFrugal ? `${given}:${FRUGAL}` : given };
};
