// Runs the Node.js load generator in a separate process, and measures the CPU usage of the generator and the servers.
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { cpuSecondsOf } from '../process-stats.mjs';
import { ROOTS } from './client.mjs';
import { assertAlive, startProcess } from './servers.mjs';

const GENERATOR = fileURLToPath(new URL('./generator.mjs', import.meta.url));
/** A result is invalid if more than this fraction of the operations failed. */
const FAILED_SHARE_MAX = 1e-3;

const cpuOf = (processes) => processes.map(({ pid }) => cpuSecondsOf(pid));

/** Starts measuring. The returned function yields each process's CPU usage in percent of a core. */
const watchUsage = (processes) => {
  const startMs = performance.now();
  const before = cpuOf(processes);
  return () => {
    const seconds = (performance.now() - startMs) / 1000;
    return cpuOf(processes).map((after, i) => ((after - before[i]) / seconds) * 100);
  };
};

const startGenerator = (driver, job, execArgv = []) =>
  startProcess('the load generator', process.execPath, [
    ...execArgv,
    GENERATOR,
    JSON.stringify({ ...job, driver, root: ROOTS.get(job.endpoints[0]) }),
  ]);

const collect = async (generator, servers, onMeasuring) => {
  const processes = [...servers, generator];
  let readUsage;
  let cpu = [];
  let result;
  createInterface({ input: generator.child.stdout }).on('line', (line) => {
    const message = JSON.parse(line);
    if (message.event === 'measuring') {
      readUsage = watchUsage(processes);
      onMeasuring?.();
    } else if (message.event === 'measured') cpu = readUsage();
    else result = message.result;
  });
  await generator.over;
  if (result === undefined) throw new Error(`the load generator failed: ${generator.lastWords()}`);
  return { ...result, serverCpu: cpu.slice(0, servers.length), generatorCpu: cpu.at(-1) };
};

/**
 * Runs a generator to its end. Rejects as soon as a server exits.
 * @param store the client: `nori` or `redis`
 * @param onMeasuring called when the measurement window begins
 * @returns the generator's result, with `serverCpu` (a percentage for each server) and `generatorCpu`
 */
export const generate = async (store, job, servers, { onMeasuring, execArgv } = {}) => {
  const generator = startGenerator(store, job, execArgv);
  try {
    const result = await Promise.race([collect(generator, servers, onMeasuring), ...servers.map(({ over }) => over)]);
    assertAlive(servers);
    return result;
  } finally {
    await generator.end();
  }
};

/**
 * Starts a closed loop that runs until `end()`.
 * @returns `totals()`: resolves with the generator's next report, `{ atMs, done, failed }`
 */
export const startLoad = async (store, job) => {
  const generator = startGenerator(store, { ...job, task: 'endless' });
  const lines = createInterface({ input: generator.child.stdout });
  const totals = async () => {
    const next = await Promise.race([once(lines, 'line'), generator.over]);
    if (next === undefined) throw new Error(`the load generator of ${store} failed: ${generator.lastWords()}`);
    return JSON.parse(next[0]);
  };
  return { pid: generator.pid, totals, end: () => generator.end() };
};

/** Throws if any read missed or too many operations failed, which would invalidate the result. */
export const assertClean = ({ count, misses, errors }) => {
  const failed = Object.values(errors).reduce((sum, n) => sum + n, 0);
  const texts = Object.entries(errors).map(([name, n]) => `${name} ${n}`);
  if (misses > 0) throw new Error(`${misses} of ${count} reads found nothing`);
  if (failed > count * FAILED_SHARE_MAX)
    throw new Error(`${failed} operations failed, ${count} succeeded: ${texts.join(', ')}`);
};
