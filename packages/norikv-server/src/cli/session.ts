// The global options, and a client connected with them.
import { join } from 'node:path';
import { type Command, Option } from 'commander';
import type { Credentials, NoriClient, NoriError } from 'norikv-client';
import { EMBEDDED_ADDRESS } from '../config/address.js';
import { ConfigError } from '../config/config-error.js';
import { trimmed } from '../config/text.js';
import { addressVariable, misspeltVariables, nonEmptyVariable } from '../config/variables.js';
import { displayKey } from '../domain/display-text.js';
import { parseChoice, parseEndpoints, parseInteger, parsePath, parseScheme, parseStoreDir } from './arguments.js';
import { usageFailure } from './failure.js';
import { OUTPUT_FORMATS, type OutputFormat, withExitCleanup } from './output.js';
import { shellWord } from './shell-syntax.js';
import { dialerOfStore } from './store-dialer.js';

const TIMEOUT_DEFAULT_MS = 10_000;
const TIMEOUT_MAX_MS = 3_600_000;

export interface SessionOptions {
  readonly endpoints: readonly string[];
  /** Set for `file:DIR`: the directory of a store that a program has open. Every connection then goes to that. */
  readonly storeDir?: string | undefined;
  readonly output: OutputFormat;
  /** The timeout of one operation. */
  readonly timeoutMs: number;
  /** The CA and the token. The first call loads the SDK and reads their files. @throws CommandFailure */
  readonly credentials: () => Promise<Credentials>;
}

interface GlobalFlags {
  readonly endpoints: string;
  readonly output: string;
  readonly timeoutMs: string;
  readonly certsDir?: string;
  readonly tokenFile?: string;
}

/** Adds the global options. Commander accepts them before and after the command name. */
export const addSessionOptions = (program: Command): Command =>
  program
    .addOption(
      new Option(
        '--endpoints <HOST:PORT,...>',
        'client addresses of the nodes to contact, or file:DIR for an open store',
      )
        .default('127.0.0.1:7447')
        .env('NORIKV_ENDPOINTS'),
    )
    .addOption(new Option('-o, --output <FORMAT>', 'output format: plain, json or table').default('plain'))
    .addOption(
      new Option('--timeout-ms <N>', 'timeout of one operation in milliseconds').default(String(TIMEOUT_DEFAULT_MS)),
    )
    .option('--certs-dir <DIR>', 'use TLS, and trust ca.crt in this directory (env: NORIKV_CERTS_DIR)')
    .option('--token-file <FILE>', 'file with the token (env: NORIKV_TOKEN_FILE, or NORIKV_TOKEN for the token)')
    .hook('preAction', (_, command) => {
      const misspelt = misspeltVariables(process.env);
      if (misspelt.length > 0) throw new ConfigError('INVALID_CONFIG', misspelt);
      // `certs-dir` is also a node setting, and Commander gives the flag to the program alone.
      const { certsDir } = program.opts<GlobalFlags>();
      if (certsDir !== undefined) command.setOptionValueWithSource('certsDir', certsDir, 'cli');
    });

export const outputFormatOf = (command: Command): OutputFormat =>
  parseChoice('--output', command.optsWithGlobals<GlobalFlags>().output, OUTPUT_FORMATS);

const variable = (name: string): string | undefined => {
  const value = nonEmptyVariable(process.env, name);
  return value && trimmed(value);
};

export const certsDirOf = (command: Command): string | undefined => {
  const { certsDir } = command.optsWithGlobals<GlobalFlags>();
  if (certsDir !== undefined) return parsePath('--certs-dir', certsDir);
  const dir = variable('NORIKV_CERTS_DIR');
  return dir && parsePath('NORIKV_CERTS_DIR', dir);
};

export const sessionOptions = (command: Command): SessionOptions => {
  const given = command.optsWithGlobals<GlobalFlags>();
  if (command.getOptionValueSourceWithGlobals('endpoints') === 'env') variable('NORIKV_ENDPOINTS');
  let credentials: Promise<Credentials> | undefined;
  const storeDir = parseStoreDir(given.endpoints);
  return {
    endpoints: storeDir === undefined ? parseEndpoints(given.endpoints) : [EMBEDDED_ADDRESS],
    storeDir,
    output: outputFormatOf(command),
    timeoutMs: parseInteger('--timeout-ms', given.timeoutMs, 1, TIMEOUT_MAX_MS),
    credentials: () => (credentials ??= loadCredentials(command)),
  };
};

const loadCredentials = async (command: Command): Promise<Credentials> => {
  const given = command.optsWithGlobals<GlobalFlags>();
  const address = command.getOptionValueSourceWithGlobals('endpoints') === 'default' && addressVariable(process.env);
  // The default endpoint may belong to another cluster.
  if (address) throw usageFailure(`${address} does not select the cluster; pass --endpoints, or set NORIKV_ENDPOINTS`);
  if (parseStoreDir(given.endpoints) !== undefined) {
    // The directory's permissions protect a store, and the variables may be meant for a cluster.
    return new (await import('norikv-client')).Credentials({ endpoints: EMBEDDED_ADDRESS, tls: false }, {});
  }
  const scheme = parseScheme(given.endpoints);
  if (scheme === 'http' && given.certsDir !== undefined) {
    throw usageFailure('--certs-dir selects TLS, but the endpoints begin with http://; remove one of the two');
  }
  const certsDir = scheme === 'http' ? undefined : certsDirOf(command);
  const options = {
    endpoints: parseEndpoints(given.endpoints),
    tls: certsDir === undefined ? scheme === 'https' : { caFile: join(certsDir, 'ca.crt') },
    tokenFile: given.tokenFile === undefined ? undefined : parsePath('--token-file', given.tokenFile),
  };
  const variables =
    given.tokenFile === undefined
      ? { NORIKV_TOKEN: variable('NORIKV_TOKEN'), NORIKV_TOKEN_FILE: variable('NORIKV_TOKEN_FILE') }
      : {};
  const { Credentials } = await import('norikv-client');
  try {
    return new Credentials(options, variables);
  } catch (error) {
    throw usageFailure((error as Error).message);
  }
};

/** Connects, runs `use`, and closes. The SDK is loaded only here, so that help and usage errors are fast. */
export const withClient = async <T>(options: SessionOptions, use: (client: NoriClient) => Promise<T>): Promise<T> => {
  const { NoriClient } = await import('norikv-client');
  const { endpoints, timeoutMs } = options;
  const { tls, token = '' } = await options.credentials();
  // The SDK has the same default. Without an explicit timeout it gives up sooner on a node that is not listening.
  const timeout = timeoutMs === TIMEOUT_DEFAULT_MS ? {} : { timeoutMs };
  const way = options.storeDir === undefined ? {} : { dial: await dialerOfStore(options.storeDir) };
  const client = await NoriClient.connectThrough(way, { endpoints, tls, token, ...timeout });
  try {
    return await use(client);
  } finally {
    await client.close();
  }
};

/** A key as a shell passes it on. */
const keyArgument = (key: Uint8Array): string => {
  const text = displayKey(key);
  return text.startsWith("$'") ? text : shellWord(text);
};

/** {@link withClient} for a command that opens a snapshot. An early exit closes the client, and thus the snapshot. */
export const withSnapshotClient: typeof withClient = (options, use) =>
  withClient(options, (client) =>
    withExitCleanup(
      () => client.close(),
      () => use(client),
    ),
  ).catch((error: unknown) => {
    // The error of a scan that has lost its snapshot names the SDK's options.
    const lastKey = (error as Partial<NoriError> | undefined)?.details?.lastKey;
    const flags = `${lastKey ? `--after ${keyArgument(lastKey)} ` : ''}--no-snapshot`;
    if (error instanceof Error)
      error.message = error.message.replace(/(after details\.lastKey )?with snapshot: false\./, () => `with ${flags}.`);
    throw error;
  });
