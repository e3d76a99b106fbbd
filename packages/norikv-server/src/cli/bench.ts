// norikv bench: generates load from this process and reports throughput and latency.
import { availableParallelism } from 'node:os';
import { Command, Option } from 'commander';
import { shown } from '../config/text.js';
import { readGroupCount, readView } from './admin.js';
import { parseChoice, parseInteger, parseNumber } from './arguments.js';
import { type BenchPlan, DISTRIBUTIONS, parseMix } from './bench/plan.js';
import type { ClusterShape } from './bench/run-targets.js';
import { CommandFailure, usageFailure } from './failure.js';
import { writeError, writeJson, writeOut } from './output.js';
import { type SessionOptions, sessionOptions, withClient } from './session.js';

interface BenchFlags {
  readonly mix: string;
  readonly keys: string;
  readonly valueBytes: string;
  readonly callers: string;
  readonly durationS: string;
  readonly warmupS: string;
  readonly rate?: string;
  readonly distribution: string;
  readonly keyPrefix: string;
  readonly seed: string;
  readonly preload?: boolean;
  readonly clean?: boolean;
  readonly quiet?: boolean;
  readonly targets?: boolean;
  readonly scale?: string;
  readonly threads?: string;
}

const VALUE_BYTES_MAX = 1024 * 1024;
const KEYS_MAX = 1_000_000_000;
const PREFIX_LENGTH_MAX = 200;
const DEFAULT_THREADS_MAX = 16;

export const benchCommand = (): Command =>
  new Command('bench')
    .description('Measure throughput and latency; leaves its keys unless --clean is given')
    .option('--mix <KIND=WEIGHT,...>', 'relative weights of the operations', 'put=50,get=50')
    .option('--keys <N>', 'number of distinct keys', '100000')
    .option('--value-bytes <N>', 'value size in bytes', '1024')
    .option('--callers <N>', 'operations in flight; with --rate, the maximum', '256')
    .option('--duration-s <N>', 'seconds to measure; 0 only preloads the keys', '10')
    .option('--warmup-s <N>', 'seconds of warm-up before measuring', '3')
    .option('--rate <N>', 'start this many operations per second (default: closed loop)')
    .option('--distribution <NAME>', `key distribution: ${DISTRIBUTIONS.join(', ')}`, 'uniform')
    .option('--key-prefix <TEXT>', 'prefix of the keys', 'bench:')
    .option('--seed <N>', 'random seed', '1')
    .option('--preload', 'write every key first (default if the mix has gets or the duration is 0)')
    .option('--no-preload', 'do not write the keys first')
    .option('--clean', 'delete the keys at the end')
    .option('--quiet', 'print no progress on stderr')
    .addOption(
      new Option('--targets', 'check the design targets for rate and latency').conflicts(['mix', 'rate', 'callers']),
    )
    .option('--scale <FACTOR>', 'with --targets: multiply the rates, such as by 0.1 (default: 1)')
    .option('--threads <N>', `with --targets: load threads (default: cores minus one, up to ${DEFAULT_THREADS_MAX})`)
    .action(async (flags: BenchFlags, command: Command) => {
      if (flags.targets) return checkTargets(flags, command);
      if ((flags.scale ?? flags.threads) !== undefined) throw usageFailure('--scale and --threads require --targets');
      const session = sessionOptions(command);
      const plan = readPlan(flags);
      const { runBench } = await import('./bench/run.js');
      const { formatReport } = await import('./bench/report.js');
      const onProgress = flags.quiet ? () => undefined : writeError;
      const report = await withClient(session, (client) => runBench(client, plan, onProgress));
      if (session.output === 'json') await writeJson({ endpoints: session.endpoints, ...report });
      else await writeOut(formatReport(report));
      const results = Object.values(report.operations);
      requirePermitted(results, plan);
      if (results.some((result) => result.count === 0 && Object.keys(result.errors).length > 0)) {
        throw new CommandFailure('BENCH_FAILED', 'All operations of one kind failed. The report lists the errors.');
      }
    });

const checkTargets = async (flags: BenchFlags, command: Command): Promise<void> => {
  const session = sessionOptions(command);
  const plan = readPlan(flags);
  const defaultThreads = Math.min(DEFAULT_THREADS_MAX, Math.max(1, availableParallelism() - 1));
  const options = {
    plan,
    scale: parseNumber('--scale', flags.scale ?? '1', 0.001, 100),
    threads: flags.threads === undefined ? defaultThreads : parseInteger('--threads', flags.threads, 1, 256),
    flags: command.optsWithGlobals(),
    onProgress: flags.quiet ? () => undefined : writeError,
  };
  const { checkPlan, requireMet, runTargets } = await import('./bench/run-targets.js');
  const { formatTargets } = await import('./bench/report.js');
  checkPlan(plan);
  const report = await withClient(session, (client) => runTargets(client, options));
  if (session.output === 'json') await writeJson({ endpoints: session.endpoints, ...report });
  else await writeOut(formatTargets(report, plan));
  requirePermitted(report.targets, plan);
  requireMet(report.targets, await readShape(session).catch(() => undefined));
};

const readShape = async (session: SessionOptions): Promise<ClusterShape> => {
  const { nodes, replicationFactor } = await readView(session);
  return { groups: await readGroupCount(session), members: nodes.length, replicationFactor };
};

const requirePermitted = (results: readonly { readonly errors: object }[], plan: BenchPlan): void => {
  const denial = ['UNAUTHENTICATED', 'PERMISSION_DENIED'].find((code) => results.some(({ errors }) => code in errors));
  if (denial !== undefined) {
    const message = `Operations were refused. Use a token with a grant for --key-prefix ${shown(plan.keyPrefix)}.`;
    throw new CommandFailure(denial, message);
  }
};

const readPlan = (flags: BenchFlags): BenchPlan => {
  const mix = parseMix(flags.mix);
  const durationS = parseNumber('--duration-s', flags.durationS, 0, 86_400);
  if (flags.keyPrefix.length > PREFIX_LENGTH_MAX) {
    throw usageFailure(`--key-prefix: allowed: at most ${PREFIX_LENGTH_MAX} characters`);
  }
  return {
    mix,
    keys: parseInteger('--keys', flags.keys, 1, KEYS_MAX),
    valueBytes: parseInteger('--value-bytes', flags.valueBytes, 0, VALUE_BYTES_MAX),
    callers: parseInteger('--callers', flags.callers, 1, 100_000),
    durationS,
    warmupS: parseNumber('--warmup-s', flags.warmupS, 0, 86_400),
    ratePerS: flags.rate === undefined ? undefined : parseNumber('--rate', flags.rate, 1, 10_000_000),
    distribution: parseChoice('--distribution', flags.distribution, DISTRIBUTIONS),
    keyPrefix: flags.keyPrefix,
    seed: parseInteger('--seed', flags.seed, 0, 0xffff_ffff),
    preload: flags.preload ?? (mix.get > 0 || durationS === 0),
    clean: flags.clean === true,
  };
};
