// The cost of TLS and authorization: each row measures a cluster with the feature on against one with it off.
import { mkdirSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { measureBaseline } from './baseline.mjs';
import { mean, pairedRatio, runComparison, standardError } from './compare.mjs';
import { factor, microseconds, milliseconds, perSecond, seconds } from './figures.mjs';
import { describeMachine } from './machine.mjs';
import { busyLine, grid, machineLine, verdictOf } from './report.mjs';
import { measureReconnects } from './security/reconnect.mjs';
import { measureRound } from './security/throughput.mjs';

const TLS = { off: 'off', on: 'tls' };
const ONE_NODE = { nodes: 1, callers: 256, floor: 0.85, goal: 0.95 };
const ROWS = {
  'tls-get': { what: 'TLS, one node, gets, 256 callers', ...TLS, ...ONE_NODE, operation: 'get' },
  'tls-put': { what: 'TLS, one node, puts, 256 callers', ...TLS, ...ONE_NODE, operation: 'put' },
  'tls-cluster': {
    what: 'TLS, three nodes, puts, 512 callers',
    ...{ ...TLS, nodes: 3, callers: 512, operation: 'put', floor: 0.75, goal: 0.9 },
  },
  auth: {
    what: 'authorization, one node with TLS, gets, 256 callers',
    ...{ ...ONE_NODE, off: 'tls', on: 'auth', operation: 'get', floor: 0.97, goal: 0.99 },
  },
};
const IDS = [...Object.keys(ROWS), 'reconnect'];
const RECONNECT_GOAL_S = 2;
const DEFAULTS = { rounds: 3, pairs: 10, warmupPairs: 3, intervalMs: 500, keys: 20_000, clients: 1000 };
const QUICK = { rounds: 1, pairs: 2, warmupPairs: 1, intervalMs: 500, keys: 2000, clients: 30 };

const USAGE = `npm run bench -- security [options]

Measures TLS and authorization, on against off, alternately in one run. It takes about 10 minutes.

  --only ROW,...          run only these rows: ${IDS.join(', ')}
  --quick                 smoke test: one short round, ${QUICK.clients} clients
  --rounds N              fresh pairs of clusters per row, and repetitions of reconnect (default ${DEFAULTS.rounds})
  --pairs N               on/off pairs of intervals per round (default ${DEFAULTS.pairs})
  --interval-ms N         length of each interval (default ${DEFAULTS.intervalMs})
  --clients N             clients that reconnect (default ${DEFAULTS.clients})
  --writes-per-s N        puts per second while they reconnect (default 1000)
  --nodes-per-client N    nodes that each of them is connected to, 1 to 3 (default 1)
`;

const NUMBERS = {
  rounds: 'rounds',
  pairs: 'pairs',
  'interval-ms': 'intervalMs',
  clients: 'clients',
  'nodes-per-client': 'nodesPerClient',
  'writes-per-s': 'writesPerS',
};
const options = {
  ...Object.fromEntries(
    ['rounds', 'pairs', 'interval-ms', 'clients', 'only'].map((name) => [name, { type: 'string' }]),
  ),
  'nodes-per-client': { type: 'string', default: '1' },
  'writes-per-s': { type: 'string', default: '1000' },
  quick: { type: 'boolean', default: false },
  help: { type: 'boolean', short: 'h' },
};

const say = (line) => process.stderr.write(`${line}\n`);

const planOf = (values) => {
  const plan = { ...(values.quick ? QUICK : DEFAULTS), only: values.only?.split(',') ?? IDS };
  for (const [flag, name] of Object.entries(NUMBERS)) {
    plan[name] = Number(values[flag] ?? plan[name]);
    if (!Number.isInteger(plan[name]) || plan[name] < 1) throw new Error(`--${flag} must be a positive integer`);
  }
  if (plan.nodesPerClient > 3) throw new Error('--nodes-per-client must be 1, 2 or 3');
  const unknown = plan.only.find((id) => !IDS.includes(id));
  if (unknown !== undefined) throw new Error(`--only: unknown row "${unknown}". Rows: ${IDS.join(', ')}`);
  return plan;
};

const column = (results, figure) => results.map((result) => result[figure]);
const ratioOf = ({ off, on }, figure) => pairedRatio(column(off, figure), column(on, figure));
const withError = ({ ratio, error }) => `${ratio.toFixed(3)} ± ${error.toFixed(3)}`;

const throughputRow = async (id, plan) => {
  const row = ROWS[id];
  const rounds = [];
  for (let round = 0; round < plan.rounds; round++) {
    say(`${id}: ${round + 1} of ${plan.rounds}`);
    rounds.push(await measureRound(row, plan, round));
  }
  const all = { off: rounds.flatMap(({ off }) => off), on: rounds.flatMap(({ on }) => on) };
  const both = (figure, format) => [all.off, all.on].map((side) => format(mean(column(side, figure))));
  const result = ratioOf(all, 'perSecond');
  const verdict = verdictOf({ ...row, figure: result.ratio });
  const each = rounds.map((round) => ratioOf(round, 'perSecond').ratio.toFixed(3));
  return {
    id,
    results: rounds,
    cells: [row.what, ...both('perSecond', perSecond), withError(result), factor(row.floor), factor(row.goal), verdict],
    note:
      `each round ${each.join(', ')}; node CPU per operation ${both('cpuMicros', microseconds).join(' off, ')} on; ` +
      `p99 ${both('p99Ms', milliseconds).join(' off, ')} on`,
  };
};

const reconnectRow = async (plan) => {
  const results = await measureReconnects(plan, say);
  const total = (side, figure) => column(side, figure).reduce((sum, n) => sum + n, 0);
  const cell = (side) => {
    const times = column(side, 'seconds');
    return `${seconds(mean(times))} ± ${seconds(standardError(times))}, ${total(side, 'elections')} elections`;
  };
  const details = (side) =>
    `each round ${column(side, 'seconds').map(seconds).join(', ')}; ` +
    `${total(side, 'dials')} connection attempts for ${total(side, 'connections')} connections; CPU per round ` +
    `${seconds(mean(column(side, 'nodeCpuS')))} nodes, ${seconds(mean(column(side, 'clientCpuS')))} clients; ` +
    `slowest write ${milliseconds(Math.max(...column(side, 'slowestWriteMs')))}, ${total(side, 'failedWrites')} failed`;
  const { off, on } = results;
  const isStable = total(on, 'elections') === 0;
  const figure = isStable ? mean(column(on, 'seconds')) : Number.POSITIVE_INFINITY;
  const verdict = verdictOf({ figure, floor: Number.MAX_VALUE, goal: RECONNECT_GOAL_S, smallerIsBetter: true });
  return {
    id: 'reconnect',
    results,
    cells: [
      `${plan.clients} clients reconnect at once, beside ${plan.writesPerS} puts/s`,
      ...[cell(off), cell(on), withError(ratioOf(results, 'seconds'))],
      ...['no election', `and within ${RECONNECT_GOAL_S} s`, verdict],
    ],
    note: `on: ${details(on)}. Off: ${details(off)}`,
  };
};

const main = async () => {
  const { values } = parseArgs({ options });
  if (values.help) return void process.stdout.write(USAGE);
  const plan = planOf(values);
  // These would configure the nodes and clients that must run without security.
  for (const name of ['NORIKV_CERTS_DIR', 'NORIKV_TOKEN', 'NORIKV_TOKEN_FILE']) delete process.env[name];
  const baseline = await measureBaseline();
  const report = { name: 'security', machine: describeMachine(), plan, baseline, rows: [] };
  const results = new URL('../results/', import.meta.url);
  mkdirSync(results, { recursive: true });
  for (const id of IDS.filter((each) => plan.only.includes(each))) {
    const row = id === 'reconnect' ? await reconnectRow(plan) : await throughputRow(id, plan);
    say(row.cells.join(' | '));
    report.rows.push(row);
    writeFileSync(new URL('security.json', results), `${JSON.stringify(report, null, 2)}\n`);
  }
  const table = grid(['workload', 'off', 'on', 'on / off', 'floor', 'goal', 'reached'], column(report.rows, 'cells'));
  process.stdout.write(
    `${table}\n\n\`npm run bench -- security\`: ${machineLine(report.machine)}; ${plan.rounds} rounds of ` +
      `${plan.pairs} pairs of ${plan.intervalMs} ms; ± is the standard error.\n${busyLine(baseline)}\nNotes:\n\n` +
      report.rows.map(({ id, note }) => `- ${id}: ${note}\n`).join(''),
  );
};

await runComparison('security', main);
