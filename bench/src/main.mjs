// Runs one benchmark table and prints it as Markdown, with a description of the machine. Progress goes to stderr and
// the raw results to bench/results/<table>.json.
import { mkdirSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { measureBaseline } from './baseline.mjs';
import { describeMachine } from './machine.mjs';
import { renderSideBySide } from './report.mjs';
import { measureSideBySide } from './side-by-side.mjs';
import { STORES } from './storage/settings.mjs';
import { cluster } from './tables/cluster.mjs';
import { embedded } from './tables/embedded.mjs';
import { grpc } from './tables/grpc.mjs';
import { raftCore } from './tables/raft-core.mjs';
import { raftMulti } from './tables/raft-multi.mjs';
import { storage } from './tables/storage.mjs';

const TABLES = { storage, embedded, 'raft-core': raftCore, 'raft-multi': raftMulti, cluster, grpc };
const DEFAULTS = { repetitions: 3, durationS: 30, warmupS: 5 };
const QUICK = { repetitions: 1, durationS: 3, warmupS: 1 };
const USAGE = `npm run bench -- TABLE [options]
npm run bench -- publish --help       everything that bench/README.md shows
npm run bench -- ycsb --help          YCSB on data that is larger than the cache
npm run bench -- security --help      the cost of TLS and authorization
npm run bench -- backup --help        backup, restore, export and import
npm run bench -- repair --help        repair, the scrub, a lost zone and replacing a node
npm run bench -- impaired --help      one slow disk, one missing link, and neither at full load
npm run bench -- long-link --help     a snapshot, a backup and a watch at a round trip of 60 ms
npm run bench -- sdks --help          the Java and Go SDKs, and all SDKs with a frozen node
npm run bench -- transactions --help  transactions, counters and watch
npm run bench -- coordination --help  expiry events and locks
npm run bench -- writes --help        puts at 1 to 512 callers, and the placement of leaders
npm run bench -- workers --help       several workers on each node, against one
npm run bench -- duel --help          compare two builds of the server
npm run bench -- alternate --help     compare two configurations of a running cluster

Tables: ${Object.keys(TABLES).join(', ')}

  --quick            smoke test: little data, short measurements, one repetition
  --only ROW,...     run only these rows
  --stores NAME,...  measure only these stores besides nori; cluster has etcd, etcd3 and valkey
  --reuse-servers    cluster, grpc: consecutive throughput and latency rows share their preloaded servers
  --cpu-prof ROW     profile one run of ROW and list the hottest functions per thread
  --repetitions N    runs per row; the table shows the median (default 3; cluster, grpc: 1)
  --duration-s N     measurement time for raft-multi (default 30), cluster (60) and grpc (20)
  --warmup-s N       warm-up time for the same tables (default 5; cluster: 10)
`;

const options = {
  quick: { type: 'boolean', default: false },
  only: { type: 'string' },
  stores: { type: 'string' },
  'reuse-servers': { type: 'boolean', default: false },
  'cpu-prof': { type: 'string' },
  repetitions: { type: 'string' },
  'duration-s': { type: 'string' },
  'warmup-s': { type: 'string' },
  help: { type: 'boolean', short: 'h', default: false },
};

const say = (line) => process.stderr.write(`${line}\n`);

const wrongUsage = (message) => {
  say(`bench: ${message}\n\n${USAGE}`);
  process.exit(2);
};

const readCommandLine = () => {
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (error) {
    return wrongUsage(error.message);
  }
};

const positive = (name, text, fallback) => {
  const value = text === undefined ? fallback : Number(text);
  return value > 0 ? value : wrongUsage(`--${name} must be a number above 0`);
};

/** Returns the entries of `list` that `--only` names, or all of them without that flag. */
const select = (list, text) => {
  const ids = list.map((entry) => entry.id);
  const only = text?.split(',') ?? ids;
  for (const id of only) {
    if (!ids.includes(id)) wrongUsage(`--only: unknown row "${id}". Rows: ${ids.join(', ')}`);
  }
  return list.filter((entry) => only.includes(entry.id));
};

/** The stores that `--stores` names, and always `nori`. The `redis` store runs Valkey, and accepts both names. */
const selectStores = (table, text) => {
  if (text === undefined) return undefined;
  const known = table.stores ?? STORES;
  const stores = text.split(',').map((name) => (name === 'valkey' ? 'redis' : name));
  const unknown = stores.find((store) => !known.includes(store));
  if (unknown !== undefined) wrongUsage(`--stores: unknown store "${unknown}". Stores: ${known.join(', ')}`);
  return ['nori', ...stores];
};

const measureBesides = async (table, measurements, plan) => {
  const stores = (table.stores ?? STORES).filter((store) => plan.stores?.includes(store) ?? true);
  const wanted = stores.filter((store) => measurements.some((measurement) => measurement.stores.includes(store)));
  const { available: found, missing, names, versions = table.versions() } = await table.findStores(wanted);
  const available = found.filter((store) => stores.includes(store));
  const baseline = await measureBaseline();
  for (const [store, reason] of Object.entries(missing)) say(`bench: ${store} cannot be used: ${reason}`);
  const results = [];
  for (const measurement of measurements) {
    results.push(await measureSideBySide(measurement, available, plan, say));
    measurement.after?.();
  }
  const { usesDisk = true, isTimed = false } = table;
  return { baseline, stores, usesDisk, isTimed, versions, names, missing, results };
};

const main = async () => {
  const { values, positionals } = readCommandLine();
  if (values.help) return void process.stdout.write(USAGE);
  const name = positionals[0] ?? wrongUsage('name a table');
  const table = Object.hasOwn(TABLES, name) ? TABLES[name] : wrongUsage(`unknown table "${name}"`);
  const defaults = values.quick ? QUICK : { ...DEFAULTS, ...table.defaults };
  const plan = {
    quick: values.quick,
    reuseServers: values['reuse-servers'] && values['cpu-prof'] === undefined,
    stores: selectStores(table, values.stores),
    repetitions: positive('repetitions', values.repetitions, defaults.repetitions),
    durationS: positive('duration-s', values['duration-s'], defaults.durationS),
    warmupS: positive('warmup-s', values['warmup-s'], defaults.warmupS),
  };
  if (values['cpu-prof'] !== undefined) {
    const [measurement] = select(table.measurements, values['cpu-prof']);
    return void process.stdout.write(await table.profile(measurement, plan));
  }
  const measured = await measureBesides(table, select(table.measurements, values.only), plan);
  const report = { name, machine: describeMachine(), plan, ...measured };
  const results = new URL('../results/', import.meta.url);
  mkdirSync(results, { recursive: true });
  writeFileSync(new URL(`${name}.json`, results), `${JSON.stringify(report, null, 2)}\n`);
  process.stdout.write(renderSideBySide(report));
  if (measured.results.some(({ failures }) => failures.length > 0)) process.exitCode = 1;
};

const stop = () => {
  for (const table of Object.values(TABLES)) table.stop?.();
};

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    stop();
    process.exit(1);
  });
}

try {
  await main();
} catch (error) {
  say(`bench: ${error.message}`);
  process.exitCode = 1;
} finally {
  stop();
}
