import { mkdir, realpath } from 'node:fs/promises';
import { resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type EncryptionKeys, Keyring, nodeFileSystem, systemClock } from 'nori-io';
import { optionsProblem } from 'nori-observe/option-names';
import { NoriClient, type NoriClientOptions, NoriError } from 'norikv-client';
import { dataDirOfStore } from '../adapters/net/store-socket.js';
import { OWNER_ONLY } from '../adapters/storage/data-dir.js';
import { EMBEDDED_ADDRESS } from '../config/address.js';
import { StartupError } from '../domain/startup-error.js';
import { type Logger, silentLogger } from '../ports/logger.js';
import { EmbeddedNode } from './embedded-node.js';
import { type StoreUse, useStore } from './open-stores.js';

type ClientOptions = Pick<NoriClientOptions, 'timeoutMs' | 'pendingOperationsMax' | 'pendingBytesMax' | 'meter'>;

/** Options of {@link openStore}. */
export interface StoreOptions extends ClientOptions {
  /**
   * Encrypts the files. It is the text of a key file, or a list of 32-byte keys. The first key encrypts, and all
   * decrypt. `undefined` is refused. Default: no encryption.
   */
  readonly encryptionKeys?: EncryptionKeys;
  /** Receives the node's log, if this call starts the node. A pino logger fits, and so does `console`. Default: none. */
  readonly logger?: Logger | undefined;
}

const OPTION_NAMES: ReadonlySet<string> = new Set<keyof StoreOptions>([
  'encryptionKeys',
  'logger',
  'timeoutMs',
  'pendingOperationsMax',
  'pendingBytesMax',
  'meter',
]);
const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const;
const ADDRESS_ONLY = { endpoints: EMBEDDED_ADDRESS, tls: false, token: '' } as const;

const invalid = (message: string): NoriError => new NoriError('INVALID_ARGUMENT', message);

const pathOf = (dir: unknown): string => {
  const { href = dir } = (dir ?? {}) as Partial<URL>;
  if (typeof href === 'string' && href.startsWith('file:///')) return fileURLToPath(href);
  if (typeof dir !== 'string' || dir.trim() === '' || dir.includes('\0')) {
    throw invalid("openStore needs the path of a directory, as in openStore('./data')");
  }
  if (/^(file:|:memory:$|[a-z]{2,}:\/\/)/.test(dir)) {
    throw invalid("openStore needs the path of a directory, such as './data'. For a server, use NoriClient.connect");
  }
  return resolve(dir);
};

const keysOf = (options: StoreOptions): Keyring | undefined => {
  try {
    return 'encryptionKeys' in options ? Keyring.from(options.encryptionKeys!) : undefined;
  } catch (error) {
    throw invalid((error as Error).message);
  }
};

/** The node's messages advise on the flags of `norikv start`. */
const withOwnAdvice = (error: unknown): unknown => {
  if (!(error instanceof StartupError)) return error;
  const message = error.message
    .replace('Stop that process, or use another --data-dir', 'Only one process can open a store. Stop that one first')
    .replace(/Set --data-dir to an empty/, 'Choose an empty')
    .replace(/Set --encryption-key-file or --encryption-key-command/, 'Pass it as encryptionKeys')
    .replace(/the missing line to the encryption key file/, 'the missing key to encryptionKeys')
    .replace(/In a cluster, move .* For a single node, restore/, 'Restore')
    .replace('--data-dir', 'directory');
  return new StartupError(error.code, message, { cause: error.cause });
};

/** Creates the directory, because only one that exists has a real path. */
const realDataDir = async (path: string): Promise<string> => {
  try {
    await mkdir(path, { recursive: true, mode: OWNER_ONLY });
    return await realpath(dataDirOfStore(path));
  } catch (cause) {
    const isFile = (cause as NodeJS.ErrnoException).code === 'EEXIST';
    throw isFile
      ? new StartupError('DATA_DIR_FOREIGN', `${path} is not a directory. Choose another path.`)
      : new StartupError('DATA_DIR_NOT_WRITABLE', `${path} cannot be used: ${(cause as Error).message}`, { cause });
  }
};

/** Connects a client to a node in this process. It calls `release` when it closes, or if it cannot connect. */
export const connectTo = async ({ node, release }: StoreUse, options: ClientOptions = {}): Promise<NoriClient> => {
  try {
    const all = { ...options, ...ADDRESS_ONLY, clock: node.clock };
    return await NoriClient.connectThrough({ local: node.local(release) }, all);
  } catch (error) {
    await release();
    throw error;
  }
};

/**
 * Opens the store in the directory `dir`, and creates it if it is missing or empty. A node runs inside this process,
 * and the result is its client.
 *
 * Each call returns a client of its own. Those of one directory share the node, which stops when the last of them
 * closes. A store that is not closed lets the process exit, and loses no acknowledged write.
 *
 * @throws StartupError `DATA_DIR_LOCKED` if another process or thread has the store open, `DATA_DIR_FOREIGN` if the
 *   directory holds other files, `DATA_DIR_IN_CLUSTER`, `DATA_DIR_NOT_WRITABLE`, `KEY_MISSING` or `DATA_CORRUPT`
 * @throws NoriError `INVALID_ARGUMENT`
 */
export const openStore = async (dir: string | URL, options: StoreOptions = {}): Promise<NoriClient> => {
  const path = pathOf(dir);
  const problem = optionsProblem('openStore', options, OPTION_NAMES);
  if (problem !== undefined) throw invalid(problem);
  const { logger = silentLogger, timeoutMs, pendingOperationsMax, pendingBytesMax, meter } = options;
  if (LOG_LEVELS.some((level) => typeof logger?.[level] !== 'function')) {
    throw invalid(`logger must have the methods ${LOG_LEVELS.join(', ')}`);
  }
  const encryptionKeys = keysOf(options);
  const keyIds = encryptionKeys && [encryptionKeys.currentId, ...encryptionKeys.keys.map(({ id }) => id)];
  const dataDir = await realDataDir(path);
  const start = (): Promise<EmbeddedNode> =>
    EmbeddedNode.start(dataDir, { fs: nodeFileSystem, clock: systemClock, logger, encryptionKeys }).catch((error) =>
      Promise.reject(withOwnAdvice(error)),
    );
  const use = await useStore(dataDir, keyIds?.join() ?? '', start);
  return connectTo(use, { timeoutMs, pendingOperationsMax, pendingBytesMax, meter });
};
