// The global options, and a client connected with them.
import { type Command, Option } from 'commander';
import type { NoriClient } from 'norikv-client';
import { trimmed } from '../config/text.js';
import { parseChoice, parseEndpoints, parseInteger } from './arguments.js';
import type { OutputFormat } from './output.js';

const TIMEOUT_DEFAULT_MS = 10_000;
const TIMEOUT_MAX_MS = 3_600_000;

export interface SessionOptions {
  readonly endpoints: readonly string[];
  readonly output: OutputFormat;
  /** The timeout of one operation. */
  readonly timeoutMs: number;
}

/** Adds the global options. Commander accepts them before and after the command name. */
export const addSessionOptions = (program: Command): Command => {
  // An empty variable counts as unset. Commander would use it as the value.
  if (trimmed(process.env.NORIKV_ENDPOINTS ?? '') === '') delete process.env.NORIKV_ENDPOINTS;
  return program
    .addOption(
      new Option('--endpoints <HOST:PORT,...>', 'client addresses of the nodes to contact')
        .default('127.0.0.1:7447')
        .env('NORIKV_ENDPOINTS'),
    )
    .addOption(new Option('-o, --output <FORMAT>', 'output format: plain, json or table').default('plain'))
    .addOption(
      new Option('--timeout-ms <N>', 'timeout of one operation in milliseconds').default(String(TIMEOUT_DEFAULT_MS)),
    );
};

export const sessionOptions = (command: Command): SessionOptions => {
  const given = command.optsWithGlobals<{ endpoints: string; output: string; timeoutMs: string }>();
  return {
    endpoints: parseEndpoints(given.endpoints),
    output: parseChoice('--output', given.output, ['plain', 'json', 'table']),
    timeoutMs: parseInteger('--timeout-ms', given.timeoutMs, 1, TIMEOUT_MAX_MS),
  };
};

/** Connects, runs `use`, and closes. The SDK is loaded only here, so that help and usage errors are fast. */
export const withClient = async <T>(options: SessionOptions, use: (client: NoriClient) => Promise<T>): Promise<T> => {
  const { NoriClient } = await import('norikv-client');
  const { endpoints, timeoutMs } = options;
  // The SDK has the same default. Without an explicit timeout it gives up sooner on a node that is not listening.
  const client = await NoriClient.connect({ endpoints, ...(timeoutMs === TIMEOUT_DEFAULT_MS ? {} : { timeoutMs }) });
  try {
    return await use(client);
  } finally {
    await client.close();
  }
};
