// The machines of a prepared directory, and the nodes that run on them.
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { StatusResponse } from 'norikv-protocol';
import { CA_FILES, NODE_FILES } from '../../adapters/credentials/file-names.js';
import { securityModesOf } from '../../config/security-modes.js';
import { distinctHosts } from '../../domain/cluster/hosts.js';
import { toHex } from '../../domain/codec/hex.js';
import { asSentence } from '../../domain/punctuation.js';
import { callAdmin, viewOf } from '../admin.js';
import { CommandFailure, usageFailure } from '../failure.js';
import { surviveBrokenPipe, writeError, writeOut } from '../output.js';
import { CERTS, CLUSTER_FILE, endpointOf, type Folder, PENDING_FILE, refusal } from '../prepare/folder.js';
import { prepareFolders } from '../prepare/node-folders.js';
import { checkSafeToStop } from '../safe-to-stop.js';
import type { SessionOptions } from '../session.js';
import { upgradeObstacle } from '../upgrade-obstacle.js';
import { listUsers } from '../user/calls.js';
import { type Archive, readArchive } from './archive.js';
import { Machine } from './machine.js';
import { runOwnCommand } from './own-command.js';
import { Ssh } from './root-shell.js';

const POLL_INTERVAL_MS = 1_000;
const REMINDER_MS = 15_000;
export const ROOT_TOKEN: string = join(CERTS, CA_FILES.rootToken);

export interface FleetOptions {
  readonly without: readonly string[];
  readonly allowsOlder: boolean;
  readonly waitMs: number;
  readonly isDryRun: boolean;
  readonly archive: string | undefined;
}

export const say = (line: string): Promise<void> => writeOut(`${line}\n`);

export const idsOf = (machines: readonly Machine[]): string => machines.map(({ id }) => id).join(', ');

/** Brings the folders up to date, so that a forgotten `norikv prepare` deploys nothing outdated. */
export const readFolders = async ({ allowsOlder }: FleetOptions): Promise<readonly Folder[]> => {
  if (!existsSync('nodes')) {
    throw refusal('This directory has no nodes', 'Run the command in the directory of `norikv prepare`.');
  }
  const { folders, notes } = await prepareFolders({
    nodes: [],
    backupTo: undefined,
    allowsOlder,
  });
  for (const note of notes) writeError(note);
  return folders;
};

/** Connects with the directory's own secrets. The variables of the shell may be those of another cluster. */
export const sessionOf = (folders: readonly Folder[]): SessionOptions => {
  const endpoints = folders.map(({ config }) => endpointOf(config));
  const hasTls = securityModesOf(folders[0]!.config).tls !== 'off';
  const credentials = import('norikv-client').then(({ Credentials }) => {
    if (!hasTls) return new Credentials({ endpoints }, {});
    if (!existsSync(ROOT_TOKEN)) throw refusal(`${ROOT_TOKEN} is missing`, 'Restore it from your stored copy.');
    return new Credentials({ endpoints, tls: { caFile: join(CERTS, NODE_FILES.ca) }, tokenFile: ROOT_TOKEN }, {});
  });
  return { endpoints, output: 'plain', timeoutMs: 10_000, credentials: () => credentials };
};

/** Holds the lock of every machine while `work` runs. It fails before `work` unless all respond. */
export const withFleet = async <T>(options: FleetOptions, work: (fleet: Fleet) => Promise<T>): Promise<T> => {
  surviveBrokenPipe();
  const folders = await readFolders(options);
  const archive = options.archive === undefined ? undefined : await readArchive(options.archive);
  const chosen = folders.filter(({ config }) => !options.without.includes(config.nodeId));
  if (chosen.length === 0) throw usageFailure('--without leaves no node');
  const session = sessionOf(chosen);
  await session.credentials();
  const ssh = new Ssh();
  const machines = [] as Machine[];
  const problems = [] as string[];
  try {
    // One machine at a time, because ssh and sudo may ask questions.
    for (const folder of chosen) {
      try {
        machines.push(await Machine.open(ssh, folder));
      } catch (error) {
        if (!(error instanceof CommandFailure)) throw error;
        const { nodeId } = folder.config;
        const advice = error.code === 'UNAVAILABLE' ? ` If that machine is lost, add --without ${nodeId}.` : '';
        problems.push(`${nodeId}: ${asSentence(error.message)}${advice}`);
      }
    }
    if (problems.length > 0) throw new CommandFailure('UNAVAILABLE', `${problems.join(' ')} No machine was changed.`);
    return await work(new Fleet({ options, archive, folders, machines, session, ssh }));
  } finally {
    await Promise.all(machines.map(({ shell }) => shell.close()));
  }
};

type FleetParts = Pick<Fleet, 'options' | 'archive' | 'folders' | 'machines' | 'session' | 'ssh'>;

export class Fleet {
  readonly options!: FleetOptions;
  readonly archive: Archive | undefined;
  /** Also those of the machines that are left out. */
  readonly folders!: readonly Folder[];
  readonly machines!: readonly Machine[];
  readonly session!: SessionOptions;
  readonly ssh!: Ssh;
  /** What a failure leaves behind from now on, and what to do then. */
  outcome = 'No machine was changed.';

  constructor(parts: FleetParts) {
    Object.assign(this, parts);
  }

  /** The flags that every run of install.sh gets. */
  get installFlags(): string[] {
    return this.options.allowsOlder ? ['--allow-older'] : [];
  }

  /** Prints the {@link outcome} when a signal ends the command, which may leave all nodes stopped. */
  reportStops(): void {
    for (const signal of ['SIGINT', 'SIGTERM'] as const) {
      process.once(signal, () => {
        writeError(`norikv: CANCELLED: Stopped by ${signal}. ${this.outcome}`);
        process.kill(process.pid, signal);
      });
    }
  }

  failure(problem: string, advice = ''): CommandFailure {
    return new CommandFailure('FAILED_PRECONDITION', `${asSentence(problem)} ${this.outcome} ${advice}`);
  }

  /** Runs a step on machines at once. It waits for all, and reports each problem once. @throws CommandFailure */
  async each<T>(machines: readonly Machine[], step: (machine: Machine) => Promise<T>, advice = ''): Promise<T[]> {
    const results = await Promise.allSettled(machines.map(step));
    const problems = new Map<string, Machine[]>();
    for (const [at, result] of results.entries()) {
      if (result.status === 'fulfilled') continue;
      if (!(result.reason instanceof CommandFailure)) throw result.reason;
      const text = result.reason.message.replace(/^(install\.sh|norikv): | Nothing was (changed|restored)\./gm, '');
      problems.set(text, [...(problems.get(text) ?? []), machines[at]!]);
    }
    if (problems.size === 0) return results.map((result) => (result as PromiseFulfilledResult<T>).value);
    throw this.failure(Array.from(problems, ([text, some]) => `${idsOf(some)}: ${asSentence(text)}`).join(' '), advice);
  }

  async one<T>(machine: Machine, step: (machine: Machine) => Promise<T>, advice = ''): Promise<T> {
    return (await this.each([machine], step, advice))[0]!;
  }

  /**
   * Checks that every folder can be installed, and returns the files that would change on each machine.
   * @param upgrading the machines whose norikv will be replaced, and so cannot judge the folder yet
   */
  check(machines: readonly Machine[], upgrading: readonly Machine[], flags: readonly string[]): Promise<string[][]> {
    return this.each(machines, async (machine) => {
      const isUpgrading = upgrading.includes(machine);
      if (isUpgrading) await machine.run('check_runtime');
      else if (machine.state.version === '') {
        throw new CommandFailure('FAILED_PRECONDITION', 'norikv is not installed, or does not run. Add --archive.');
      }
      const all = [...this.installFlags, ...flags, ...(isUpgrading ? ['--no-program'] : [])];
      const { changes, warnings } = await machine.check(all);
      if (warnings !== '') writeError(`${machine.id}: ${warnings}`);
      return changes;
    });
  }

  /** The status of a machine's node, or why it gave none. */
  async status({ folder }: Machine): Promise<StatusResponse | string> {
    const { session } = this;
    const { timeoutMs } = session;
    return callAdmin(session, endpointOf(folder.config), (admin) => admin.status({}, { timeoutMs })).catch(messageOf);
  }

  /** The IDs of the members of the cluster that a machine's node belongs to. None if it does not respond. */
  async members({ folder }: Machine): Promise<string[]> {
    const view = await viewOf(this.session, endpointOf(folder.config)).catch(messageOf);
    return typeof view === 'string' ? [] : distinctHosts(view.nodes.map(({ nodeId }) => nodeId));
  }

  /** How often the users of the serving cluster have changed. Undefined if it does not say, as without TLS. */
  async usersRevision(): Promise<number | undefined> {
    const listing = await listUsers(this.session).catch(messageOf);
    return typeof listing === 'string' ? undefined : Number(listing.revision);
  }

  /** Why an upgraded node could not run beside these machines' nodes. Undefined if it could. */
  async upgradeObstacle(running: readonly Machine[]): Promise<string | undefined> {
    const statuses = (await Promise.all(running.map((each) => this.status(each)))).filter(
      (each) => typeof each !== 'string',
    );
    const views = await Promise.all(
      running.map(({ folder }) => viewOf(this.session, endpointOf(folder.config)).catch(messageOf)),
    );
    const installed = running.map(({ id, state }) => ({ nodeId: id, version: state.version }));
    return upgradeObstacle(
      [...installed, ...views.flatMap((view) => (typeof view === 'string' ? [] : view.nodes))],
      statuses,
    );
  }

  /**
   * Waits until the nodes are ready, and records and returns their cluster's ID.
   * @param options.mustBeReady if false, waits only until they respond
   */
  async untilReady(
    machines: readonly Machine[],
    { mustBeReady = true }: { readonly mustBeReady?: boolean } = {},
  ): Promise<string> {
    let clusterId = '';
    await this.#until(async () => {
      const reasons = await this.each(machines, async (machine) => {
        const status = await this.status(machine);
        if (typeof status === 'string') {
          await machine.run('assert_running');
          return `${machine.id} does not respond: ${asSentence(status)}`;
        }
        clusterId = toHex(status.clusterId);
        if (status.ready || !mustBeReady) return [];
        return [`${machine.id} is not ready.`, ...status.problems.slice(0, 1).map(({ message }) => message)];
      });
      return reasons.flat();
    });
    if (mustBeReady) {
      await writeFile(CLUSTER_FILE, `${clusterId}\n`);
      await rm(PENDING_FILE, { force: true });
    }
    return clusterId;
  }

  /** Lets the nodes serve again if they have stopped for these successors. */
  async reinstate(successorIds: readonly string[]): Promise<void> {
    const hasTls = (await this.session.credentials()).tls !== false;
    const secrets = hasTls ? [`--certs-dir=${CERTS}`, `--token-file=${ROOT_TOKEN}`] : [];
    await this.#until(async () => {
      // The command fails as long as another successor remains, so only the last result counts.
      let problems: string[] = [];
      for (const id of successorIds) {
        problems = await runOwnCommand(['reinstate', id, `--endpoints=${this.session.endpoints}`, ...secrets]).then(
          () => [],
          (error: unknown) => [messageOf(error)],
        );
      }
      return problems;
    });
  }

  untilSafeToStop({ id }: Machine, checksRestart: boolean): Promise<void> {
    return this.#until(async () => {
      const verdict = await checkSafeToStop(this.session, id, { checksRestart, mayUpgrade: false }).catch(messageOf);
      const reasons = typeof verdict === 'string' ? [asSentence(verdict)] : verdict.reasons;
      return reasons.length === 0 ? [] : [`${id} is not safe to stop.`, ...reasons];
    });
  }

  async #until(obstacles: () => Promise<readonly string[]>): Promise<void> {
    const startMs = performance.now();
    for (let remindedMs = startMs; ; await sleep(POLL_INTERVAL_MS)) {
      const text = (await obstacles()).join(' ');
      if (text === '') return;
      const nowMs = performance.now();
      if (nowMs - startMs >= this.options.waitMs) throw this.failure(text, 'See `journalctl --unit norikv` there.');
      if (nowMs - remindedMs < REMINDER_MS) continue;
      remindedMs = nowMs;
      await say(`Waiting: ${text}`);
    }
  }
}

const messageOf = (error: unknown): string => {
  if (error instanceof CommandFailure) return error.message;
  throw error;
};
