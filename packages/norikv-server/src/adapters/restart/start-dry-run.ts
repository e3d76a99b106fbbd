import { access, constants, stat } from 'node:fs/promises';
import { createServer } from 'node:net';
import { resolve, sep } from 'node:path';
import { type Clock, encryptedFileSystem, nodeFileSystem } from 'nori-io';
import { formatAddress } from '../../config/address.js';
import { commandWords, shownKeySource } from '../../config/key-source.js';
import type { LoadedConfig } from '../../config/load.js';
import type { NodeConfig } from '../../config/node-config.js';
import { securityModesOf } from '../../config/security-modes.js';
import { withoutKeys } from '../../config/text.js';
import { IDENTITY_FILE } from '../../domain/cluster/identity-file.js';
import { escapeControls } from '../../domain/display-text.js';
import { asSentence } from '../../domain/punctuation.js';
import { StartupError } from '../../domain/startup-error.js';
import type { RestartCause, RestartObstacle, RestartReport } from '../../ports/restart-check.js';
import { readCredentialFile } from '../credentials/credential-file.js';
import { checkNodeFiles, credentialNeedsOf } from '../credentials/credentials-directory.js';
import { NodeFiles } from '../credentials/node-files.js';
import { listenOn } from '../net/listener.js';
import { isReadableAgain, realPathOf } from '../process/bounded-input.js';
import { findDataDir, inspectDataDir, readIdentity } from '../storage/data-dir.js';
import { requireKeyIds } from '../storage/data-keys.js';
import { loadNodeKeys, neededKeyIds } from '../storage/node-keys.js';
import { storedWorkers, workerDir } from '../storage/worker-dirs.js';
import { KeyCommandProbe } from './key-command-probe.js';
import type { DryRun } from './restart-watcher.js';

const MESSAGE_CHARS_MAX = 1500;
/** This process lacks a resource that a new one would have. The messages of a start quote these system codes. */
const EXHAUSTED = /\b(EMFILE|ENFILE|ENOMEM|EAGAIN)\b/;
const KEY_COMMAND_FAILS =
  'encryption-key-command fails, or lacks a key that the data needs. Its error is in the log of the node.';

export interface StartDryRunOptions {
  /** What the node has started with. */
  readonly loaded: LoadedConfig;
  /** The node's data directory, as `findDataDir` has found it. */
  readonly dir: string;
  /** Loads the configuration as a start does, with the same flags and variables. */
  readonly reload: () => Promise<LoadedConfig>;
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly clock: Clock;
  /** Ends a key command. */
  readonly signal: AbortSignal;
}

/**
 * Runs the validation of a start beside the running node, and writes nothing. It loads the configuration, and checks
 * the data directory, the credentials, the encryption keys and the listen addresses that this names. Each step calls
 * the code that a start uses, and a failed step does not hide the later ones.
 *
 * It does not read the log and the tables, whose damage the scrub finds. What it cannot see, it reports as unchecked:
 * a pipe, a one-shot source, and a copy that systemd or a container runtime has made.
 */
export class StartDryRun {
  readonly #options: StartDryRunOptions;
  /** The last valid configuration. */
  #next: NodeConfig;
  /** The inputs that were pipes at the start. */
  readonly #pipes: Promise<readonly string[]>;
  readonly #probe: Promise<KeyCommandProbe>;
  /** Saves a TLS handshake for each run. */
  #validCredentials: { readonly files: NodeFiles; readonly needs: string; readonly untilMs: number } | undefined;

  constructor(options: StartDryRunOptions) {
    const { config, file } = options.loaded;
    this.#options = options;
    this.#next = config;
    this.#pipes = pipesAmong([file, config.encryptionKeyFile]);
    this.#probe = fingerprintOf(config).then((fingerprint) => new KeyCommandProbe(options.clock, fingerprint));
  }

  readonly run: DryRun = async ({ hasPeers, isFresh }): Promise<RestartReport> => {
    const obstacles: RestartObstacle[] = [];
    const step = (cause: RestartCause, check: Promise<RestartObstacle | undefined> | Promise<void>): Promise<unknown> =>
      check.then(
        (found) => found && obstacles.push(found),
        (error: unknown) => obstacles.push(obstacleOf(cause, error)),
      );
    await step('config', this.#loadConfig());
    await step('data-dir', this.#checkDataDir());
    await step('credentials', this.#checkCredentials(hasPeers));
    await step('keys', this.#checkKeys(isFresh));
    await step('address', this.#checkAddresses(hasPeers, isFresh));
    return { obstacles, unchecked: await this.#unchecked() };
  };

  /** Whether the file can be read without blocking. @throws Error if it has been replaced by a pipe or a device */
  async #isReadable(path: string): Promise<boolean> {
    if ((await this.#pipes).includes(path)) return false;
    if (await isReadableAgain(path)) return true;
    throw new Error(`${shownKeySource(path)} is not a regular file`);
  }

  async #loadConfig(): Promise<void> {
    const { loaded, reload } = this.#options;
    if (loaded.file === undefined || !(await this.#isReadable(loaded.file))) return;
    const next = await reload();
    const usesFile = ({ resolved }: LoadedConfig): boolean => resolved.some(({ source }) => source.kind === 'file');
    if (usesFile(loaded) && !usesFile(next)) throw new Error(`${loaded.file} has lost all its settings`);
    this.#next = next.config;
    const { tls: from } = securityModesOf(loaded.config);
    const { tls: to } = securityModesOf(next.config);
    if (loaded.config.join.length > 0 && from === 'require' && (to === 'off' || to === 'allow')) {
      throw new Error(
        `${loaded.file} changes tls from require to ${to}, so peers that require TLS would refuse this node; ` +
          'restore certs-dir and tls, or restart all nodes with tls: prefer first',
      );
    }
  }

  async #checkDataDir(): Promise<void> {
    const { dir } = this.#options;
    const { dataDir, nodeId } = this.#next;
    if ((await realPathOf(await findDataDir(nodeFileSystem, dataDir))) !== (await realPathOf(dir))) {
      throw new Error(`data-dir is ${dataDir}, but the data is in ${dir}`);
    }
    await this.#isReadable(`${dir}/${IDENTITY_FILE}`);
    await inspectDataDir({ fs: nodeFileSystem, dir, nodeId }).catch((error: unknown) => {
      if (!(error instanceof StartupError && error.code === 'KEY_MISSING')) throw error;
    });
    for (const worker of await storedWorkers(nodeFileSystem, dir)) {
      await readIdentity(nodeFileSystem, workerDir(dir, worker));
    }
    await access(dir, constants.R_OK | constants.W_OK | constants.X_OK).catch(({ code }: NodeJS.ErrnoException) => {
      throw new Error(`${dir} cannot be written (${code}); check its owner, its permissions and its mount`);
    });
  }

  async #checkCredentials(hasPeers: boolean): Promise<void> {
    const { clock } = this.#options;
    if (securityModesOf(this.#next).tls === 'off') return;
    const configured = credentialNeedsOf(this.#next);
    const options = { ...configured, hasPeers: hasPeers || configured.hasPeers, clock };
    const files = await NodeFiles.read(options.dir, readCredentialFile);
    const needs = JSON.stringify([configured, hasPeers]);
    const valid = this.#validCredentials;
    if (valid?.needs === needs && valid.files.equals(files) && clock.now() <= valid.untilMs) return;
    const { expiresMs, caExpiresMs = expiresMs } = (await checkNodeFiles(files, options)).certificate;
    this.#validCredentials = { files, needs, untilMs: Math.min(expiresMs, caExpiresMs) };
  }

  async #checkKeys(isFresh: boolean): Promise<RestartObstacle | undefined> {
    const { dir, signal } = this.#options;
    const config = this.#next;
    const { encryptionKeyFile: file, encryptionKeyCommand: command, encryptionKeyOnce: once } = config;
    if ((file || command) && (once || (file && !(await this.#isReadable(file))))) return undefined;
    // A damaged identity file is an obstacle of the data directory.
    if (!(await isReadableAgain(`${dir}/${IDENTITY_FILE}`))) return undefined;
    if ((await neededKeyIds(nodeFileSystem, dir).catch(() => undefined)) === undefined) return undefined;
    const run = async (): Promise<void> => {
      const keys = await loadNodeKeys(config, nodeFileSystem, dir, { signal });
      requireKeyIds(
        keys ? encryptedFileSystem(nodeFileSystem, keys) : nodeFileSystem,
        dir,
        await neededKeyIds(nodeFileSystem, dir),
      );
    };
    if (!command) return run().then(() => undefined);
    const failure = await (await this.#probe).check({ fingerprint: () => fingerprintOf(config), run }, isFresh);
    if (failure === undefined) return undefined;
    const { message: adminMessage, isTentative } = obstacleOf('keys', failure.error);
    return { cause: 'keys', message: KEY_COMMAND_FAILS, adminMessage, isTentative: failure.isTentative || isTentative };
  }

  /** The node holds its own ports, so only the host of such an address is tried. */
  async #checkAddresses(hasPeers: boolean, isFresh: boolean): Promise<void> {
    const running = this.#options.loaded.config;
    const ownPorts = LISTENERS.map((name) => running[`${name}Addr`].port);
    for (const name of hasPeers ? LISTENERS : LISTENERS.slice(0, 2)) {
      const address = this.#next[`${name}Addr`];
      if (!isFresh && formatAddress(address) === formatAddress(running[`${name}Addr`])) continue;
      const server = createServer((socket) => socket.destroy());
      await listenOn(server, ownPorts.includes(address.port) ? { ...address, port: 0 } : address, `--${name}-addr`);
      await new Promise((closed) => server.close(closed));
    }
  }

  async #unchecked(): Promise<string[]> {
    const { loaded, env } = this.#options;
    const { encryptionKeyFile, encryptionKeyCommand, encryptionKeyOnce, certsDir } = this.#next;
    const isOnce = encryptionKeyOnce && (encryptionKeyFile || encryptionKeyCommand);
    const notes = isOnce ? ['The encryption keys are not checked, because encryption-key-once is set.'] : [];
    const credentials = env.CREDENTIALS_DIRECTORY && resolve(env.CREDENTIALS_DIRECTORY) + sep;
    for (const path of [loaded.file, isOnce ? undefined : encryptionKeyFile, certsDir]) {
      if (!path) continue;
      const shown = shownKeySource(path);
      if ((await this.#pipes).includes(path)) notes.push(`${shown} is not checked, because it is a pipe.`);
      else if (credentials && (resolve(path) + sep).startsWith(credentials)) {
        notes.push(`The original of ${shown} is not checked, because systemd shows the node only a copy.`);
      } else if ((await stat(path).catch(() => undefined))?.nlink === 0) {
        notes.push(
          `The original of ${shown} is not checked: it was replaced or deleted, and the mount shows the old one.`,
        );
      }
    }
    return notes;
  }
}

const LISTENERS = ['rpc', 'http', 'peer', 'gossip'] as const;

const pipesAmong = async (paths: readonly (string | undefined)[]): Promise<string[]> => {
  const pipes: string[] = [];
  for (const path of paths) if (path && !(await isReadableAgain(path))) pipes.push(path);
  return pipes;
};

/** The key command, and the state of each regular file among its words, such as a script or a wrapped key. */
const fingerprintOf = async ({ encryptionKeyCommand: command = '' }: NodeConfig): Promise<string> => {
  const parts = [command];
  for (const word of commandWords(command).flatMap((each) => [each, ...each.split(/[\s='"]|file[a-z]?:\/\//)])) {
    const stats = word === '' ? undefined : await stat(word).catch(() => undefined);
    if (stats?.isFile()) parts.push(`${word} ${stats.ino} ${stats.size} ${stats.ctimeMs}`);
  }
  return parts.join('\n');
};

const obstacleOf = (cause: RestartCause, error: unknown): RestartObstacle & { readonly isTentative: boolean } => {
  const text = (error instanceof Error ? error.message : String(error)).replace(/ Nothing was (changed|written)\./, '');
  const line = escapeControls(withoutKeys(text).replace(/\s+/g, ' '));
  return { cause, message: asSentence(line.slice(0, MESSAGE_CHARS_MAX)), isTentative: EXHAUSTED.test(line) };
};
