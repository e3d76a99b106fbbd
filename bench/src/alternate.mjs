// Compares two configurations of one running cluster by switching between them under continuous load. Intervals of a
// second or two are short enough that the machine's speed barely drifts. Fifty pairs resolve a 5 % difference, whereas
// consecutive runs on fresh clusters can differ by a third.
import { execSync } from 'node:child_process';
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { assertClean, generate } from './cluster/generate.mjs';
import { openNori } from './cluster/nori-cluster.mjs';
import { assertAlive, stopServers } from './cluster/servers.mjs';
import { compare, cpuMicrosOf, runComparison } from './compare.mjs';
import { cpuSecondsOf } from './process-stats.mjs';
import { inEmptyDirectory } from './storage/directories.mjs';

const USAGE = `npm run bench -- alternate --to-a COMMAND --to-b COMMAND [options]

Switches the nodes of one cluster between configurations A and B under load. Prints B / A with its standard error.

  --to-a, --to-b COMMAND      command that switches a node; {pid} is replaced by its process ID. Examples:
                              'chrt --all-tasks --batch --pid 0 {pid}'
                              'kill -USR2 {pid}', for a build that handles this signal
  --root DIR                  built checkout that the nodes run from (default: this one)
  --operation NAME            put, get, get-linearizable, get-stale or scan (default put)
  --per-second N              open-loop request rate (default 6000)
  --callers N                 use a closed loop with N callers instead
  --pairs N                   number of A/B pairs (default 40)
  --piece-ms N                length of each interval (default 1500)
  --settle-ms N               time ignored at the start of each interval (default 200)
  --keys N                    keys to preload, with 1 KiB values (default 100000)
`;

const text = (value) => ({ type: 'string', ...(value !== undefined && { default: value }) });
const options = {
  ...{ 'to-a': text(), 'to-b': text(), root: text('.'), operation: text('put'), 'per-second': text('6000') },
  ...{ callers: text(), pairs: text('40'), 'piece-ms': text('1500'), 'settle-ms': text('200'), keys: text('100000') },
  help: { type: 'boolean', short: 'h' },
};
const WARMUP_MS = 8000;
const VALUE_BYTES = 1024;

const change = (command, servers) => {
  for (const { pid } of servers) execSync(command.replaceAll('{pid}', pid), { stdio: ['ignore', 'ignore', 'pipe'] });
};

/** Order A B B A, so that a trend over time affects both sides equally. */
const sideOf = (piece) => (piece % 4 === 1 || piece % 4 === 2 ? 'b' : 'a');

/**
 * Switches the nodes at interval boundaries.
 * @returns the total CPU usage of the nodes in each interval, in percent of a core
 */
const alternate = async (values, servers, { count, pieceMs, settleMs }) => {
  const cpuSeconds = () => servers.reduce((sum, { pid }) => sum + cpuSecondsOf(pid), 0);
  const beginMs = performance.now();
  const shares = [];
  for (let piece = 0; piece < count; piece++) {
    const fromMs = beginMs + piece * pieceMs;
    if (piece > 0 && sideOf(piece) !== sideOf(piece - 1)) change(values[`to-${sideOf(piece)}`], servers);
    await sleep(fromMs + settleMs - performance.now());
    const [startMs, before] = [performance.now(), cpuSeconds()];
    await sleep(fromMs + pieceMs - performance.now());
    shares.push(((cpuSeconds() - before) * 1e5) / (performance.now() - startMs));
  }
  return shares;
};

const measure = async (values, { servers, endpoints }) => {
  const job = { operation: values.operation, keys: Number(values.keys), valueBytes: VALUE_BYTES, endpoints };
  await generate('nori', { ...job, task: 'write-all', callers: 512 }, servers);
  // Run both commands once, so that a broken one fails before the measurement.
  change(values['to-b'], servers);
  change(values['to-a'], servers);
  const count = 2 * Number(values.pairs);
  const pieceMs = Number(values['piece-ms']);
  const settleMs = Number(values['settle-ms']);
  const load =
    values.callers === undefined
      ? { task: 'open', perSecond: Number(values['per-second']) }
      : { task: 'closed', callers: Number(values.callers) };
  let shares;
  const { pieces } = await generate(
    'nori',
    { ...job, ...load, warmupMs: WARMUP_MS, durationMs: count * pieceMs, pieces: { count, settleMs } },
    servers,
    {
      onMeasuring: () => {
        shares = alternate(values, servers, { count, pieceMs, settleMs });
      },
    },
  );
  assertAlive(servers);
  const cpu = await shares;
  const results = { a: [], b: [] };
  for (const [at, piece] of pieces.entries()) {
    assertClean(piece);
    results[sideOf(at)].push({ ...piece, cpuMicros: cpuMicrosOf(cpu[at], piece.perSecond) });
  }
  return results;
};

const main = async () => {
  const { values } = parseArgs({ options });
  if (values.help) return void process.stdout.write(USAGE);
  if (values['to-a'] === undefined || values['to-b'] === undefined)
    throw new Error(`--to-a and --to-b are required\n\n${USAGE}`);
  await inEmptyDirectory('alternate', async (dir) => {
    const cluster = await openNori({ nodes: 3, dir, servers: [], root: resolve(values.root), execArgv: () => [] });
    const { a, b } = await measure(values, cluster);
    process.stdout.write(compare(a, b));
    stopServers();
  });
};

await runComparison('alternate', main);
