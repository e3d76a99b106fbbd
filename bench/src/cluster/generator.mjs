// The load generator process for Node.js clients. It takes a JSON job as its argument and prints JSON events, one per
// line: `measuring` and `measured` at the start and end of the measurement window, then `result`.
import { setTimeout as sleep } from 'node:timers/promises';
import { DRIVERS } from './drivers.mjs';
import { keyAt, valuesOf } from './keys.mjs';
import { closedLoop, endlessLoop, openLoop, writeAll } from './loops.mjs';

const VALUES = 1024;
const WARMING_CALLERS = 64;

const tell = (event) => process.stdout.write(`${JSON.stringify(event)}\n`);

let announced;

const announce = ({ fromMs, toMs }) => {
  announced = (async () => {
    await sleep(fromMs - performance.now());
    tell({ event: 'measuring' });
    await sleep(toMs - performance.now());
    tell({ event: 'measured' });
  })();
};

/**
 * Runs half the warm-up as a closed loop. At a fixed rate, code that V8 has not optimized yet would build a backlog
 * that extends into the measurement.
 */
const warmOpenLoop = async (job, call, announce) => {
  const warmupMs = job.warmupMs / 2;
  await closedLoop({ callers: WARMING_CALLERS, warmupMs: 0, durationMs: warmupMs }, call, () => {});
  return openLoop({ ...job, warmupMs }, call, announce);
};

const run = async (job, driver) => {
  const keys = Array.from({ length: job.keys }, (_, index) => driver.keyForm(keyAt(index)));
  const values = valuesOf(VALUES, job.valueBytes);
  let turn = 0;
  const write = (index) => driver.put(keys[index] ?? driver.keyForm(keyAt(index)), values[turn++ % VALUES]);
  const random = () => Math.floor(Math.random() * keys.length);
  const operation = driver[job.operation];
  const call = job.operation === 'put' ? () => write(random()) : () => operation(keys[random()]);
  switch (job.task) {
    case 'write-all':
      return writeAll(job, write);
    case 'closed':
      return closedLoop(job, call, announce);
    case 'open':
      return warmOpenLoop(job, call, announce);
    case 'endless':
      return endlessLoop(job, call, (totals) => tell({ event: 'totals', atMs: performance.now(), ...totals }));
    default:
      throw new Error(`unknown task "${job.task}"`);
  }
};

const job = JSON.parse(process.argv[2]);
const driver = await DRIVERS[job.driver](job);
const result = await run(job, driver);
await announced;
await driver.close();
process.stdout.write(`${JSON.stringify({ event: 'result', result })}\n`, () => process.exit(0));
