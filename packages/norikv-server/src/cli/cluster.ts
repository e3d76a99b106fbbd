// norikv cluster: runs a local cluster for development, with one process per node. The first run creates the cluster,
// and later ones reuse its data.
//
//   starting ──all ready──▶ serving ──Ctrl-C──▶ stopping ──▶ exit 0
//                              │
//                              ├── a node exits: reported, the others keep running
//                              └── the last node exits ──▶ exit 1
import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Command, Option } from 'commander';
import { isReadableAgain, realPathOf } from '../adapters/process/bounded-input.js';
import { descriptorOf } from '../adapters/process/descriptors.js';
import { machineCores } from '../adapters/process/machine-cores.js';
import { memoryEnvironment, memoryOptions } from '../adapters/process/memory-options.js';
import { nodePoolVariables } from '../adapters/process/thread-pool.js';
import { machineMemory } from '../config/machine-memory.js';
import { budgetBytesOf } from '../config/memory-budget.js';
import { MEMORY_SIZE_ALLOWED, type MemorySize, parseMemorySize } from '../config/memory-size.js';
import { AUTO } from '../config/settings.js';
import { asWord, shown, trimmed } from '../config/text.js';
import { nonEmptyVariable } from '../config/variables.js';
import { autoWorkers, memoryForWorkers, PORTS_PER_WORKER } from '../config/workers.js';
import { MEMBERS_MAX } from '../domain/cluster/hosts.js';
import { parseInteger, parsePath } from './arguments.js';
import { createIfNew, prepareStart } from './cluster-init.js';
import { CommandFailure, usageFailure } from './failure.js';
import { addDataKeyOptions } from './node-options.js';
import { quoted, surviveBrokenPipe, writeError, writeOut } from './output.js';
import { withoutVariable } from './shell-syntax.js';
import { requestStop, StopSignal } from './stop-signal.js';

const NODES_MAX = 9;
/** The distance between the port ranges of consecutive nodes. */
const PORT_STEP = 10;
/** Offsets of a node's ports from its first one. */
const PORTS = { rpc: 0, peer: 1, gossip: 2, http: 3 } as const;
/** The workers' ports follow those of the largest cluster. */
const WORKER_PORTS_OFFSET = NODES_MAX * PORT_STEP;
const PORT_MAX = 65_535 - WORKER_PORTS_OFFSET;

interface ClusterFlags {
  readonly nodes: string;
  readonly workers: string;
  readonly dataDir: string;
  readonly basePort: string;
  readonly memoryBudget: string;
  readonly secure?: true;
  readonly encryptionKeyFile?: string;
  readonly encryptionKeyCommand?: string;
}

interface Layout {
  readonly nodes: number;
  readonly workers: number;
  readonly basePort: number;
  readonly dataDir: string;
  /** Of one node. */
  readonly budgetBytes: number;
  /** The CA's directory, as an absolute path. Undefined without --secure. */
  readonly certsDir: string | undefined;
  /** The flag with which each node finds its encryption keys, and its value. Empty without encryption. */
  readonly keyArguments: readonly string[];
}

interface Member {
  readonly id: string;
  readonly process: ChildProcess;
  /** Resolves with the ready line, or with undefined if the node exits first. */
  readonly ready: Promise<string | undefined>;
  readonly ended: Promise<number | null>;
  /** The shell command that restarts the node. */
  readonly command: string;
  /** The last line of its log. */
  readonly lastLogLine: () => string;
}

export const clusterCommand = (): Command =>
  addDataKeyOptions(new Command('cluster'), "all nodes'")
    .description('Run a local cluster until interrupted; its data is kept between runs')
    .addOption(new Option('--nodes <N>', 'number of nodes, 1 to 9; must be the same on every run').default('3'))
    .addOption(new Option('--workers <N>', 'workers of each node, or auto; may change between runs').default('1'))
    .addOption(new Option('--data-dir <DIR>', "parent of the nodes' data directories").default('./norikv-cluster'))
    .addOption(
      new Option('--base-port <PORT>', 'client port of the first node; each further node adds 10').default('7447'),
    )
    .addOption(
      new Option('--memory-budget <SIZE>', 'memory for all nodes together, such as 2GiB or 25%')
        .default(AUTO)
        .env('NORIKV_MEMORY_BUDGET'),
    )
    .option('--secure', 'require TLS and tokens, with certificates that are created in the data directory')
    .action(async (flags: ClusterFlags, command: Command) => {
      if (command.optsWithGlobals().certsDir !== undefined) {
        throw usageFailure('--certs-dir: a local cluster creates its own certificates; use --secure');
      }
      const nodes = parseInteger('--nodes', flags.nodes, 1, NODES_MAX);
      const basePort = parseInteger('--base-port', flags.basePort, 1, PORT_MAX);
      const dataDir = parsePath('--data-dir', flags.dataDir);
      const { workers, budgetBytes } = sizeNodes(flags, nodes);
      surviveBrokenPipe();
      const certsDir = flags.secure ? resolve(dataDir, 'certs') : undefined;
      if (certsDir === undefined && existsSync(join(dataDir, 'certs'))) {
        throw usageFailure(
          `${dataDir} has run with --secure; add --secure, or delete ${join(dataDir, 'certs')} to open its data to ` +
            'every local user',
        );
      }
      const keyArguments = await keyArgumentsOf(flags, dataDir);
      await runCluster({ nodes, workers, basePort, dataDir, budgetBytes, certsDir, keyArguments });
    });

const idOf = (at: number): string => `n${at + 1}`;

/** Loads the keys first, so that a key in place of a path never reaches the arguments of a node. */
const keyArgumentsOf = async (flags: ClusterFlags, dataDir: string): Promise<string[]> => {
  const given = flags.encryptionKeyFile ?? nonEmptyVariable(process.env, 'NORIKV_ENCRYPTION_KEY_FILE');
  const file = given && trimmed(given);
  const command = flags.encryptionKeyCommand ?? nonEmptyVariable(process.env, 'NORIKV_ENCRYPTION_KEY_COMMAND');
  if (file === undefined && command === undefined) return [];
  const { loadEncryptionKeys } = await import('../adapters/credentials/encryption-keys.js');
  await loadEncryptionKeys({ file, command }, { outside: dataDir });
  if (file === undefined) return ['--encryption-key-command', command!];
  if (!(await isReadableAgain(file))) {
    throw usageFailure(
      '--encryption-key-file: each node must read the key, so it cannot come from a pipe; ' +
        'use a regular file or --encryption-key-command',
    );
  }
  // The nodes do not inherit this process's descriptors.
  return ['--encryption-key-file', descriptorOf(file) === undefined ? file : await realPathOf(file)];
};

/** Divides the machine among the nodes. */
const sizeNodes = (flags: ClusterFlags, nodes: number): Pick<Layout, 'workers' | 'budgetBytes'> => {
  const size = parseBudget(flags.memoryBudget);
  const machine = machineMemory();
  const workers =
    asWord(flags.workers) === AUTO
      ? autoWorkers({ expect: nodes, join: [] }, budgetBytesOf(size, machine, nodes), machineCores() / nodes)
      : parseInteger('--workers', flags.workers, 1, Math.floor(MEMBERS_MAX / nodes));
  const budgetBytes = workers * budgetBytesOf(size, machine, nodes * workers);
  const neededBytes = memoryForWorkers(workers);
  if (workers === 1 || budgetBytes >= neededBytes) return { workers, budgetBytes };
  throw usageFailure(
    `--workers: ${nodes} nodes with ${workers} workers each need a --memory-budget of at least ` +
      `${nodes * workers * Math.ceil(neededBytes / workers / 2 ** 20)}MiB; raise it, or use fewer workers`,
  );
};

/** Undefined stands for the default. */
const parseBudget = (text: string): MemorySize | undefined => {
  const word = asWord(text).normalize('NFKC');
  if (word === AUTO || word === '') return undefined;
  const size = parseMemorySize(word);
  if (size !== undefined) return size;
  throw usageFailure(`--memory-budget: ${shown(text)} is not allowed; allowed: auto, ${MEMORY_SIZE_ALLOWED}`);
};

const runCluster = async (layout: Layout): Promise<void> => {
  const { nodes, basePort, certsDir } = layout;
  const ids = Array.from({ length: nodes }, (_, at) => idOf(at));
  const security = certsDir === undefined ? undefined : await import('./cluster-security.js');
  await security?.prepareCertificates(certsDir!, ids);
  const start = await prepareStart(layout.dataDir, ids, basePort);
  const stop = new StopSignal();
  const stopped = new AbortController();
  const members = Array.from({ length: nodes }, (_, i) => startMember(i, layout));
  let isStopping = false;
  const stopAll = async (): Promise<void> => {
    isStopping = true;
    stopped.abort();
    for (const { process: child } of members) requestStop(child);
    await Promise.all(members.map(({ ended }) => ended));
  };
  const ready = Promise.all(
    members.map(async (member) => {
      const line = await member.ready;
      if (line === undefined && !isStopping) {
        const why = member.lastLogLine();
        const hint = /: (SERVER_PORT|ADDRESS)_IN_USE: /.test(why) ? ' (for a local cluster: --base-port)' : '';
        throw new CommandFailure('NODE_FAILED', `Node ${member.id} did not start: ${why}${hint}`);
      }
      return line;
    }),
  );
  const endpoint = `127.0.0.1:${basePort}`;
  const created = createIfNew({ start, dataDir: layout.dataDir, ids, endpoint, certsDir, ready }, stopped.signal);
  try {
    const lines = await Promise.race([Promise.all([ready, created]).then(([each]) => each), stop.received]);
    if (typeof lines !== 'string') {
      await writeOut(lines.map((line) => `${line ?? ''}\n`).join(''));
      const endpoints = members.map((_, i) => `127.0.0.1:${basePort + i * PORT_STEP}`).join(',');
      const dashboard = `127.0.0.1:${basePort + PORTS.http}`;
      if (security !== undefined) await writeOut(security.connectionHelp(certsDir!, endpoints, dashboard));
      await writeOut(`norikv cluster ready: --endpoints ${endpoints}; Ctrl-C stops all nodes\n`);
      const allEnded = Promise.all(members.map((member) => reportExit(member, () => isStopping)));
      if (typeof (await Promise.race([stop.received, allEnded])) !== 'string') {
        throw new CommandFailure('NODE_FAILED', 'All nodes have exited.');
      }
    }
  } finally {
    await stopAll();
  }
};

const reportExit = async (member: Member, isStopping: () => boolean): Promise<void> => {
  await member.ended;
  if (isStopping()) return;
  writeError(`norikv: node ${member.id} exited. To restart it: ${member.command}`);
};

const startMember = (at: number, layout: Layout): Member => {
  const { nodes, workers, basePort, dataDir, budgetBytes, certsDir, keyArguments } = layout;
  const address = (node: number, port: keyof typeof PORTS): string =>
    `127.0.0.1:${basePort + node * PORT_STEP + PORTS[port]}`;
  const id = idOf(at);
  const seeds = Array.from({ length: nodes }, (_, node) => address(node, 'gossip')).join(',');
  // A node keeps its range whatever the number of workers, because surplus ones still need their ports.
  const portCount = Math.floor(MEMBERS_MAX / nodes) * PORTS_PER_WORKER;
  const firstPort = basePort + WORKER_PORTS_OFFSET + at * portCount;
  const workerPorts = `${firstPort}-${Math.min(65_535, firstPort + portCount - 1)}`;
  const hasWorkers =
    existsSync(join(dataDir, id)) && readdirSync(join(dataDir, id)).some((name) => name.startsWith('worker-'));
  const hold = trimmed(process.env.NORIKV_HOLD_FEATURE_LEVEL ?? '');
  const placement = trimmed(process.env.NORIKV_LEADER_PLACEMENT ?? '');
  const args = [
    'start',
    '--node-id',
    id,
    '--data-dir',
    join(dataDir, id),
    '--rpc-addr',
    address(at, 'rpc'),
    '--peer-addr',
    address(at, 'peer'),
    '--gossip-addr',
    address(at, 'gossip'),
    '--http-addr',
    address(at, 'http'),
    '--memory-budget',
    `${budgetBytes / 2 ** 20}MiB`,
    ...(workers === 1 && !hasWorkers ? [] : ['--workers', String(workers), '--worker-ports', workerPorts]),
    ...(certsDir === undefined ? [] : ['--certs-dir', join(certsDir, id)]),
    ...keyArguments,
    ...(hold === '' ? [] : ['--hold-feature-level', hold]),
    ...(placement === '' ? [] : ['--leader-placement', placement]),
    '--join',
    seeds,
    '--expect',
    String(nodes),
    '--log-level',
    trimmed(process.env.NORIKV_LOG_LEVEL ?? '') || 'warn',
  ];
  // A separate process group keeps the terminal's Ctrl-C from reaching the node directly. The IPC channel closes when
  // this process dies, which stops the node.
  const child = spawn(process.execPath, [...memoryOptions(process.execArgv), process.argv[1]!, ...args], {
    stdio: ['ignore', 'pipe', 'pipe', 'ipc'],
    detached: true,
    env: { ...memoryEnvironment(environment()), ...nodePoolVariables(process.env, workers > 1, nodes) },
  });
  let log = '';
  child.stderr!.on('data', (chunk: Buffer) => {
    log = (log + chunk.toString()).slice(-2_000);
    for (const line of chunk.toString().split('\n')) if (line !== '') writeError(`${id}: ${line}`);
  });
  const ended = new Promise<number | null>((resolve) => {
    child.once('close', (code) => resolve(code));
    child.once('error', () => resolve(null));
  });
  return {
    id,
    process: child,
    ready: firstLine(child, ended),
    ended,
    command: commandOf(args),
    lastLogLine: () => log.trim().split('\n').at(-1)!,
  };
};

/** The shell's NORIKV_CERTS_DIR belongs to a client, so the command clears it. */
const commandOf = (args: readonly string[]): string => {
  const { NORIKV_CERTS_DIR, npm_command } = process.env;
  const command = [...(npm_command === 'exec' ? ['npx'] : []), 'norikv', ...args].map(quoted).join(' ');
  return NORIKV_CERTS_DIR ? withoutVariable('NORIKV_CERTS_DIR', command) : command;
};

/** Drops NORIKV_* variables, which would give every node the same settings. */
const environment = (): Record<string, string | undefined> =>
  Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('NORIKV_')));

const firstLine = (child: ChildProcess, ended: Promise<unknown>): Promise<string | undefined> =>
  new Promise((resolve) => {
    let text = '';
    child.stdout!.on('data', (chunk: Buffer) => {
      text += chunk.toString();
      const end = text.indexOf('\n');
      if (end >= 0) resolve(text.slice(0, end));
    });
    void ended.then(() => resolve(undefined));
  });
