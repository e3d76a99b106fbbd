// Runs the `ycsb` table. Each result goes to stderr and to the result files as soon as it is measured; the table goes
// to stdout at the end.
import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { measureBaseline } from './baseline.mjs';
import { etcdVersion, goClient } from './cluster/go-programs.mjs';
import { Unsupported } from './cluster/slow-disk.mjs';
import { runComparison } from './compare.mjs';
import { describeMachine } from './machine.mjs';
import { describeProfiles } from './profile.mjs';
import { describeResult, hasWrongReads, renderYcsb } from './tables/ycsb.mjs';
import { SCENARIOS } from './ycsb/scenarios.mjs';

const ROWS = SCENARIOS.flatMap(({ rows }) => rows);
const STORES = ['nori', 'previous', 'etcd'];
const SCAN_ROWS = ['load', 'scan-small', 'get', 'scan', 'scan-rate', 'long-scan', 'e', 'load-paired'];
const DEFAULTS = { records: 2_000_000, durationS: 10, warmupS: 15, stores: STORES, nodeFlags: {} };
/** A tenth of the data, with about a tenth of a 128 MiB cache and memtable. */
const QUICK = {
  records: 200_000,
  durationS: 3,
  warmupS: 2,
  stores: ['nori', 'previous'],
  nodeFlags: { '--block-cache-mb': '12', '--memtable-mb': '12' },
};
const RECORDS = { min: 100, max: 100_000_000 };

const USAGE = `npm run bench -- ycsb [options]

Rows: ${ROWS.join(', ')}

  --quick             for tuning: NoriKV alone, 200,000 records, 12 MiB cache and memtable, 3 s per workload
  --only ROW,...      run only these rows, after the load that they need (default: all but large)
  --scans             the default rows are ${SCAN_ROWS.join(', ')}
  --previous DIR      built checkout to compare with; adds the store previous and the row load-paired
  --stores STORE,...  ${STORES.join(', ')} (default: all)
  --records N         records to load (default 2000000); scan-small uses a tenth, large ten times as many
  --duration-s N      measurement time per workload (default 10)
  --warmup-s N        time limit of each workload's warm-up (default 15)
  --scan-rate N       scans per second in scan-rate (default: half of etcd's result for scan)
  --root DIR          take NoriKV's server and client from another built checkout
  --cache-mb N        block cache of each node; slow-disk always uses 4
  --node NAME=VALUE   any other node setting, such as memtable-mb=64; can be repeated
  --cpu-prof ROW      run ROW on NoriKV and list the hottest functions per thread during its measurement
  --out PATH          write PATH.json, and the table to PATH.txt (default bench/results/ycsb)
`;

const text = { type: 'string' };
const options = {
  quick: { type: 'boolean', default: false },
  scans: { type: 'boolean', default: false },
  previous: text,
  'scan-rate': text,
  only: text,
  stores: text,
  records: text,
  'duration-s': text,
  'warmup-s': text,
  root: { ...text, default: fileURLToPath(new URL('../..', import.meta.url)) },
  'cache-mb': text,
  node: { ...text, multiple: true, default: [] },
  'cpu-prof': text,
  out: { ...text, default: fileURLToPath(new URL('../results/ycsb', import.meta.url)) },
  help: { type: 'boolean', short: 'h', default: false },
};

const say = (line) => process.stderr.write(`${line}\n`);

const positive = (values, name, fallback) => {
  const value = Number(values[name] ?? fallback);
  if (!(value > 0 && Number.isFinite(value))) throw new Error(`--${name} must be a number above 0`);
  return value;
};

/** The entries of `known` that the option `name` lists, or undefined without that option. */
const chosen = (values, name, known) => {
  const list = values[name]?.split(',');
  const unknown = list?.find((entry) => !known.includes(entry));
  if (unknown !== undefined) throw new Error(`--${name}: "${unknown}" is not one of ${known.join(', ')}`);
  return list && known.filter((entry) => list.includes(entry));
};

const nodeFlagOf = (setting) => {
  const [, name, value] = /^([a-z][a-z-]*)=(.+)$/.exec(setting) ?? [];
  if (name === undefined) throw new Error(`--node: "${setting}" is not NAME=VALUE`);
  return [`--${name}`, value];
};

const builtCheckout = (path) => {
  const root = resolve(path);
  if (!existsSync(join(root, 'packages/norikv-server/dist'))) throw new Error(`${root} is not a built checkout`);
  return root;
};

/** The rows or stores that were `named`, or else those of `usual` that can run. */
const runnable = (named, usual, previous) => {
  const lacksBuild = (name) => previous === undefined && (name === 'previous' || name === 'load-paired');
  if (named?.some(lacksBuild)) throw new Error(`${named.find(lacksBuild)} needs --previous DIR`);
  return named ?? usual.filter((name) => !lacksBuild(name));
};

const planOf = (values) => {
  const defaults = values.quick ? QUICK : DEFAULTS;
  const records = positive(values, 'records', defaults.records);
  if (!Number.isInteger(records) || records < RECORDS.min || records > RECORDS.max) {
    throw new Error(`--records must be a whole number from ${RECORDS.min} to ${RECORDS.max}`);
  }
  const root = builtCheckout(values.root);
  const previous = values.previous === undefined ? undefined : builtCheckout(values.previous);
  const profiled = chosen(values, 'cpu-prof', ROWS);
  if (profiled?.length > 1) throw new Error('--cpu-prof takes one row');
  if (profiled?.[0] === 'load-paired') throw new Error('--cpu-prof cannot profile load-paired; use load');
  const cache = values['cache-mb'] === undefined ? [] : [`block-cache-mb=${positive(values, 'cache-mb')}`];
  const usual = SCENARIOS.flatMap(({ rows, isOptIn }) => (isOptIn ? [] : rows));
  const rows = runnable(profiled ?? chosen(values, 'only', ROWS), values.scans ? SCAN_ROWS : usual, previous);
  return {
    quick: values.quick,
    // `scan` gives `scan-rate` its rate, and warms up the servers for it.
    rows: rows.includes('scan-rate') ? [...new Set(['scan', ...rows])] : rows,
    stores: profiled === undefined ? runnable(chosen(values, 'stores', STORES), defaults.stores, previous) : ['nori'],
    previous,
    scanRate: values['scan-rate'] === undefined ? undefined : positive(values, 'scan-rate'),
    records,
    durationS: positive(values, 'duration-s', defaults.durationS),
    warmupS: positive(values, 'warmup-s', defaults.warmupS),
    root,
    nodeFlags: { ...defaults.nodeFlags, ...Object.fromEntries([...values.node, ...cache].map(nodeFlagOf)) },
    out: resolve(values.out),
    profiledRow: profiled?.[0],
    profiles: `${resolve(values.out)}-profiles`,
  };
};

const readPlan = () => {
  try {
    const { values } = parseArgs({ options });
    if (!values.help) return planOf(values);
    process.stdout.write(USAGE);
    process.exit(0);
  } catch (error) {
    say(`ycsb: ${error.message}\n\n${USAGE}`);
    process.exit(2);
  }
};

const save = (report) => {
  const { out } = report.plan;
  mkdirSync(dirname(out), { recursive: true });
  writeFileSync(`${out}.json`, `${JSON.stringify(report, null, 2)}\n`);
  writeFileSync(`${out}.txt`, renderYcsb(report));
};

/** Builds etcd and its generator before anything is measured. Returns the stores that can run. */
const prepareStores = async (stores, { versions, skipped }) => {
  if (!stores.includes('etcd')) return stores;
  try {
    await goClient();
    versions.etcd = await etcdVersion();
    return stores;
  } catch (error) {
    skipped.push(`etcd could not be measured: ${error.message}`);
    say(skipped.at(-1));
    return stores.filter((store) => store !== 'etcd');
  }
};

/** A scenario that fails keeps the results that it has reported, and the others still run. */
const runScenario = async (scenario, store, report) => {
  const record = (name, result, of = store) => {
    report.results[of] = { ...report.results[of], [name]: result };
    say(`${name}, ${of}: ${describeResult(result)}`);
    save(report);
  };
  try {
    await scenario.run(store, report.plan, record, say, report.results);
  } catch (error) {
    const isSkipped = error instanceof Unsupported;
    const message = `${scenario.rows[0]}, ${store} ${isSkipped ? 'was skipped' : 'failed'}: ${error.message}`;
    (isSkipped ? report.skipped : report.failures).push(message);
    say(message);
    save(report);
  }
};

const describeProfiledRow = ({ plan: { profiles, profiledRow }, results }) => {
  const windows = results.nori?.[profiledRow]?.windows;
  if (windows === undefined) return '';
  const describe = (name) => `\n## ${name}\n\n${describeProfiles(join(profiles, name), windows)}`;
  return `${readdirSync(profiles).toSorted().map(describe).join('')}\nThe profiles are in ${profiles}.\n`;
};

await runComparison('ycsb', async () => {
  const plan = readPlan();
  const machine = describeMachine(plan.root);
  const report = { name: 'ycsb', machine, plan, versions: {}, results: {}, skipped: [], failures: [] };
  if (plan.previous !== undefined) report.versions.previous = describeMachine(plan.previous).commit;
  const scenarios = SCENARIOS.filter(({ rows }) => rows.some((row) => plan.rows.includes(row)));
  const needed = plan.stores.filter((store) => scenarios.some(({ stores }) => stores.includes(store)));
  const stores = await prepareStores(needed, report);
  if (plan.profiledRow !== undefined) rmSync(plan.profiles, { recursive: true, force: true });
  report.baseline = await measureBaseline();
  for (const scenario of scenarios) {
    for (const store of scenario.stores) if (stores.includes(store)) await runScenario(scenario, store, report);
  }
  process.stdout.write(renderYcsb(report) + describeProfiledRow(report));
  const results = Object.values(report.results).flatMap((all) => Object.values(all));
  if (report.failures.length > 0 || results.some(hasWrongReads)) process.exitCode = 1;
});
