// The command line of all benchmarks. Each size in a suite's plan is an option: `windowMs` is `--window-ms`.
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { checkoutOf } from './builds.mjs';
import { PEERS } from './peers.mjs';

/** @typedef {import('./rows.mjs').Suite} Suite */

const RESULTS = fileURLToPath(new URL('../../results/results.jsonl', import.meta.url));
const TEXT = { type: 'string' };
const LIST = { type: 'string', multiple: true, default: [] };
const OPTIONS = {
  quick: { type: 'boolean' },
  help: { type: 'boolean', short: 'h' },
  only: TEXT,
  peers: TEXT,
  out: TEXT,
  against: LIST,
  node: LIST,
  own: LIST,
  root: TEXT,
  floor: TEXT,
  goal: TEXT,
  'cpu-prof': TEXT,
};
const ALIASES = { '--previous': '--against', '--stores': '--peers', '--repetitions': '--rounds' };
const SETTING = /^([a-z][a-z\d-]*)=(.+)$/;
const COMMON_USAGE = `  --quick                smoke test with little data and short measurements
  --only WORKLOAD,…      the same as naming them
  --against VARIANT      compare with a built checkout, a commit or a setting NAME=VALUE, instead of the peers;
                         repeat it to combine a build and settings
  --floor X, --goal X    targets for the ratio to that variant
  --peers NAME,…         none, or some of ${PEERS.join(', ')}; valkey means redis
  --node NAME=VALUE      a setting of all NoriKV variants; can be repeated
  --own NAME=VALUE       a setting of the judged variant alone; can be repeated
  --root BUILD           judge the server of another built checkout or commit
  --cpu-prof WORKLOAD    profile one round, and list the hottest functions of each thread
  --out FILE             where results are appended (default: bench/results/results.jsonl)`;

/** @type {(name: string) => string} */
const flagOf = (name) => name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);

/** @type {(suites: Record<string, Suite>, name?: string) => string} */
const usageOf = (suites, name) => {
  const suite = suites[name];
  const lines =
    suite === undefined
      ? Object.entries(suites).map(([each, { about }]) => `  ${each.padEnd(22)} ${about}`)
      : [
          `${suite.about}.\n`,
          ...suite.workloads.map(({ id, rows }) => `  ${id.padEnd(22)} ${rows[0].what}`),
          '',
          ...Object.entries(suite.full).map(([size, value]) => `  --${flagOf(size).padEnd(20)} default: ${value}`),
        ];
  return `npm run bench -- ${name ?? 'SUITE'} [WORKLOAD…] [options]\n\n${lines.join('\n')}\n\n${COMMON_USAGE}\n`;
};

/** @type {(name: string, text: string) => number} Only times and ratios can be fractions. */
const numberOf = (name, text) => {
  const value = Number(text.replaceAll('_', ''));
  const isWhole = !/(S|^floor|^goal)$/.test(name);
  if (value > 0 && (isWhole ? Number.isInteger(value) : Number.isFinite(value))) return value;
  throw new Error(`--${flagOf(name)} must be a ${isWhole ? 'whole ' : ''}number above 0, not "${text}"`);
};

/** @type {(texts: string[]) => Record<string, string>} */
const settingsOf = (texts) =>
  Object.fromEntries(
    texts.map((text) => {
      if (!SETTING.test(text)) throw new Error(`the setting "${text}" is not NAME=VALUE`);
      return SETTING.exec(text).slice(1);
    }),
  );

/** @type {(texts: string[]) => { root?: string, settings: Record<string, string> } | undefined} */
const otherOf = (texts) => {
  if (texts.length === 0) return undefined;
  const builds = texts.filter((text) => !SETTING.test(text));
  const peer = builds.find((build) => [...PEERS, 'valkey'].includes(build));
  if (peer !== undefined) throw new Error(`${peer} is a peer; use --peers ${peer}`);
  if (builds.length > 1) throw new Error('--against takes one build');
  return { root: builds.map(checkoutOf)[0], settings: settingsOf(texts.filter((text) => SETTING.test(text))) };
};

/** @type {(values: Record<string, any>) => string[]} */
const peersOf = ({ peers, against }) => {
  if (peers === undefined) return against.length > 0 ? [] : PEERS;
  const names = peers
    .replace('valkey', 'redis')
    .split(',')
    .filter((name) => name !== 'none' && name !== 'nori');
  const unknown = names.find((name) => !PEERS.includes(name));
  if (unknown !== undefined) throw new Error(`--peers: "${unknown}" is not one of ${PEERS.join(', ')}`);
  return names;
};

/** @type {(suite: Suite, ids: string[], values: Record<string, any>) => Suite['workloads']} In the suite's order. */
const select = ({ workloads }, ids, { against, node, own, root }) => {
  const known = workloads.map(({ id }) => id);
  const unknown = ids.find((id) => !known.includes(id));
  if (unknown !== undefined) throw new Error(`"${unknown}" is not one of ${known.join(', ')}`);
  const hasSettings = node.length + own.length > 0 || root !== undefined;
  const fits = ({ variants, takesSettings }) =>
    variants?.includes('other') || (against.length === 0 && (takesSettings || !hasSettings));
  const wanted = workloads.filter(({ id, isOptIn }) => (ids.length > 0 ? ids.includes(id) : !isOptIn));
  if (ids.length > 0 ? wanted.every(fits) : wanted.some(fits)) return wanted.filter(fits);
  const unfit = wanted.find((workload) => !fits(workload));
  throw new Error(`${unfit.id} does not take ${against.length > 0 ? '--against' : '--node, --own or --root'}`);
};

/**
 * @typedef {{ name: string, args: string[], workloads: Suite['workloads'], plan: import('./rows.mjs').Plan }} Command
 * @type {(suites: Record<string, Suite>, args: string[]) => Command | { usage: string }}
 */
export const parseCommand = (suites, args) => {
  const [name, ...rest] = args;
  if ([undefined, '--help', '-h'].includes(name)) return { usage: usageOf(suites) };
  if (['duel', 'alternate', 'raft-duel'].includes(name)) {
    throw new Error('to compare two builds or settings, use: everyday put-512 --against DIR|COMMIT|NAME=VALUE');
  }
  if (!Object.hasOwn(suites, name)) throw new Error(`"${name}" is not one of ${Object.keys(suites).join(', ')}`);
  const suite = suites[name];
  const sizes = Object.entries(suite.full).map(([size, value]) => [
    flagOf(size),
    value === false ? { type: 'boolean' } : TEXT,
  ]);
  const { values, positionals } = parseArgs({
    args: rest.map((arg) => arg.replace(/^--[a-z-]+/, (flag) => ALIASES[flag] ?? flag)),
    options: { ...OPTIONS, ...Object.fromEntries(sizes) },
    allowPositionals: true,
  });
  if (values.help) return { usage: usageOf(suites, name) };

  const isProfiled = values['cpu-prof'] !== undefined;
  const ids = isProfiled
    ? [values['cpu-prof']]
    : [...positionals, values.only].flatMap((list) => list?.split(',') ?? []);
  const workloads = select(suite, ids, values);
  const plan = { ...suite.full, ...(values.quick && suite.quick) };
  for (const size of [...Object.keys(suite.full), 'floor', 'goal']) {
    const given = values[flagOf(size)];
    if (given !== undefined) plan[size] = given === true || numberOf(size, given);
  }
  Object.assign(plan, {
    changed: [
      ...Object.keys(suite.full).filter((size) => plan[size] !== suite.full[size]),
      ...['quick', 'node', 'own', 'root', 'cpu-prof'].filter(
        (option) => values[option] === true || values[option]?.length > 0,
      ),
    ],
    quick: values.quick,
    isProfiled,
    out: resolve(values.out ?? RESULTS),
    peers: peersOf(values),
    settings: { ...plan.settings, ...settingsOf(values.node) },
    own: settingsOf(values.own),
    root: values.root && checkoutOf(values.root),
    other: otherOf(values.against),
  });
  return { name, args, workloads, plan };
};
