// Summarizes CPU profiles: the functions with the most self time, per thread.
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

const SHOWN = 15;

/** @type {() => number} The clock of the profiles. */
export const monotonicMicros = () => Number(process.hrtime.bigint() / 1000n);

/** Self time of each function in a profile, in milliseconds, in descending order. */
const ownTimes = ({ nodes, samples, timeDeltas, startTime }, windows) => {
  const byId = new Map(nodes.map((node) => [node.id, node.callFrame]));
  const times = new Map();
  let micros = startTime;
  for (let i = 0; i < samples.length; i++) {
    micros += timeDeltas[i];
    if (windows?.every(([from, to]) => micros < from || micros > to)) continue;
    const { functionName, url, lineNumber } = byId.get(samples[i]);
    const where = url === '' ? '' : ` ${basename(url)}:${lineNumber + 1}`;
    const name = `${functionName || '(anonymous)'}${where}`;
    times.set(name, (times.get(name) ?? 0) + Math.max(0, timeDeltas[i]) / 1000);
  }
  return [...times].toSorted((a, b) => b[1] - a[1]);
};

const IDLE = '(idle)';

/**
 * Summarizes the `.cpuprofile` files in `dir`, one per thread, as text.
 * @param windows if given, only samples in these `[from, to]` intervals count, in microseconds of the monotonic clock
 */
export const describeProfiles = (dir, windows) =>
  readdirSync(dir)
    .filter((name) => name.endsWith('.cpuprofile'))
    .toSorted()
    .map((name) => {
      const times = ownTimes(JSON.parse(readFileSync(join(dir, name), 'utf8')), windows);
      const busyMs = times.reduce((sum, [what, ms]) => sum + (what === IDLE ? 0 : ms), 0);
      const lines = times
        .filter(([what]) => what !== IDLE)
        .slice(0, SHOWN)
        .map(([what, ms]) => `${((100 * ms) / busyMs).toFixed(1).padStart(6)} %  ${what}`);
      // CPU.<date>.<time>.<process>.<thread>.<number>.cpuprofile
      const thread = name.split('.')[4];
      return (
        `${thread === '0' ? 'main thread' : `worker ${thread}`}: ` +
        `${(busyMs / 1000).toFixed(2)} s busy\n${lines.join('\n')}\n`
      );
    })
    .join('\n');
