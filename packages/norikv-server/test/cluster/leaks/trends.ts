// Decides from samples of a quiet node whether a resource leaks.

const MIB = 2 ** 20;

/** A node's resources at some hours after the start. */
export type Sample = Readonly<Record<'hours' | keyof typeof ALLOWANCES, number>>;

/**
 * How much each resource may grow after the warm-up: `noise` in a run of any length, and `perHour` until `total` is
 * reached. The latter two leave room for what fills slowly up to a limit, such as the memtable and the log history.
 */
const ALLOWANCES = {
  heap: { noise: 4 * MIB, perHour: 6 * MIB, total: 32 * MIB },
  code: { noise: 4 * MIB, perHour: 6 * MIB, total: 32 * MIB },
  buffers: { noise: 4 * MIB, perHour: 16 * MIB, total: 128 * MIB },
  rss: { noise: 64 * MIB, perHour: 32 * MIB, total: 256 * MIB },
  descriptors: { noise: 16, perHour: 4, total: 64 },
  tables: { noise: 2 * MIB, perHour: 2 * MIB, total: 16 * MIB },
  log: { noise: 2 * MIB, perHour: 32 * MIB, total: 640 * MIB },
};

const median = (values: number[]): number => values.sort((a, b) => a - b)[values.length >> 1];

/** The Theil-Sen estimator: the median slope of all pairs, which a few outliers do not move. */
const slopeOf = (samples: readonly Sample[], name: string): number =>
  median(samples.flatMap((a, at) => samples.slice(at + 1).map((b) => (b[name] - a[name]) / (b.hours - a.hours))));

const format = (name: string, value: number): string =>
  name === 'descriptors' ? String(Math.round(value)) : `${(value / MIB).toFixed(2)} MiB`;

export const describeSample = (sample: Sample): string =>
  Object.keys(ALLOWANCES)
    .map((name) => `${name} ${format(name, sample[name])}`)
    .join(', ');

/** The trend of each resource. Needs two samples. */
export const trendsOf = (samples: readonly Sample[]) =>
  Object.entries(ALLOWANCES).map(([name, { noise, perHour, total }]) => {
    const [first, last] = [samples[0], samples.at(-1)];
    const hours = last.hours - first.hours;
    const slope = slopeOf(samples, name);
    const limit = (noise + Math.min(perHour * hours, total)) / hours;
    const [from, to, rate, most] = [first[name], last[name], slope, limit].map((each) =>
      format(name, each).padStart(11),
    );
    return { name, isLeak: slope > limit, text: `${name.padEnd(11)}${from} to ${to}, ${rate}/h, limit ${most}/h` };
  });
