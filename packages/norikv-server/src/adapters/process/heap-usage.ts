// The size and the limit of V8's old generation. The process aborts when its live objects no longer fit there.
import { getHeapSpaceStatistics, getHeapStatistics } from 'node:v8';

const MIB = 1024 * 1024;
/** The young generation has two semi-spaces, and as much as one for large objects. */
const YOUNG_SPACES = 3;

/** V8 reports only the limit of both generations together. Its default young generation is small in a container. */
export const heapLimitBytes = (
  options: string = [process.env.NODE_OPTIONS, ...process.execArgv].join(' '),
  totalBytes: number = getHeapStatistics().heap_size_limit,
): number => {
  const given = (space: string): number => {
    const matches = options.replaceAll('_', '-').matchAll(new RegExp(`--max-${space}-space-size=(\\d+)`, 'g'));
    return Number([...matches].at(-1)?.[1] ?? 0) * MIB;
  };
  return given('old') || totalBytes - YOUNG_SPACES * given('semi');
};

/** Includes garbage. V8 collects it before it has filled half of the remaining room. */
export const heapUsedBytes = (): number =>
  getHeapSpaceStatistics().reduce(
    (sum, each) => (each.space_name.startsWith('new_') ? sum : sum + each.space_used_size),
    0,
  );
