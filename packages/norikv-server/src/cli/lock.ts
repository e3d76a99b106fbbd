// norikv lock KEY -- COMMAND [ARGUMENT...]

import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { Command } from 'commander';
import { formatVersion } from '../adapters/http/version-text.js';
import { shown } from '../config/text.js';
import { parseDurationMs, parsePath, takeText } from './arguments.js';
import { ExitStatus, usageFailure } from './failure.js';
import { acquire, type LockRequest, release } from './lock/acquire.js';
import { SignalRelay } from './lock/signal-relay.js';
import { supervise } from './lock/supervise.js';
import { surviveBrokenPipe } from './output.js';
import { sessionOptions, withClient } from './session.js';

interface LockFlags {
  readonly ttl: string;
  readonly wait?: string | false;
  readonly value?: string;
  readonly killAfter?: string;
}

const TTL_MIN_MS = 1000;
/** 24 days, which fits a timer. */
const DURATION_MAX_MS = 24 * 86_400_000;
/** Half of the TTL's last tenth, which lies between a missed renewal and the key's expiry. */
const KILL_AFTER_SHARE = 0.05;

const EXAMPLE = `
Example:
  norikv lock jobs:report --no-wait -- ./report.sh --daily

The command gets NORIKV_LOCK_KEY, and the fencing token in NORIKV_LOCK_TOKEN.
The exit code is the command's, or 10 if the lock stays held, or 11 if it is lost.`;

export const lockCommand = (): Command =>
  new Command('lock')
    .description('Run a command while holding a lock, and stop it if the lock is lost')
    .usage('[options] <key> -- <command...>')
    .argument('<key>', "the lock's key, 1 to 1024 bytes", takeText('key'))
    .argument('<command...>', 'the program and its arguments, after --')
    .option('--ttl <TIME>', 'how long the lock outlives a holder that has stopped; at least 1s', '10s')
    .option('--wait <TIME>', 'give up after 500ms, 30s, 5m, 2h, 1d, ... (default: no limit)')
    .option('--no-wait', 'give up at once if the lock is held, like --wait 0')
    .option('--value <TEXT>', "value of the lock's key (default: host name and process ID)", takeText('--value'))
    .option('--kill-after <TIME>', 'time from SIGTERM to SIGKILL if the lock is lost (default: 5% of the TTL)')
    .addHelpText('after', EXAMPLE)
    .action(async (key: string, operands: readonly string[], flags: LockFlags, command: Command) => {
      const words = commandWords(key, operands);
      const session = sessionOptions(command);
      const request = lockRequest(key, flags);
      const { ttlMs } = request;
      const killAfterMs =
        flags.killAfter === undefined ? ttlMs * KILL_AFTER_SHARE : parseTime('--kill-after', flags.killAfter);
      const inherited = { ...process.env, ...connectionVariables(command) };
      // The command's output is its own, and so is the exit code after a broken pipe.
      surviveBrokenPipe();
      const status = await withClient(session, async (client) => {
        const signals = new SignalRelay();
        const lock = await acquire(client, request, signals.interrupted);
        try {
          signals.interrupted.throwIfAborted();
          const env = { ...inherited, NORIKV_LOCK_KEY: key, NORIKV_LOCK_TOKEN: formatVersion(lock.token) };
          return await supervise(lock, { words, env, ttlMs, killAfterMs }, signals);
        } finally {
          await release(lock, ttlMs);
        }
      });
      throw new ExitStatus(status);
    });

/**
 * Requires `--` directly before the command. Otherwise its options could have been taken for ours, or, after an unset
 * shell variable, its name for the key.
 */
const commandWords = (key: string, operands: readonly string[]): readonly string[] => {
  const words = key.startsWith('-') && operands[0] === '--' ? operands.slice(1) : operands;
  if (process.argv.at(-words.length - 1) !== '--' || !words[0]) {
    throw usageFailure('give one key, then --, then the command, as in `norikv lock KEY -- COMMAND`');
  }
  // Node.js has already replaced the invalid bytes, so the command would get another argument.
  const damaged = words.find((word) => word.includes('\ufffd'));
  if (damaged !== undefined) throw usageFailure(`the argument ${shown(damaged)} is not UTF-8; move it into a script`);
  return words;
};

const parseTime = (option: string, text: string, minMs = 0): number => {
  const timeMs = /^0+(ms|[smhd])?$/i.test(text.trim()) ? 0 : parseDurationMs(option, text);
  if (timeMs >= minMs && timeMs <= DURATION_MAX_MS) return timeMs;
  throw usageFailure(`${option}: ${shown(text)} is not allowed; allowed: ${minMs / 1000}s to 24d`);
};

const lockRequest = (key: string, { ttl, wait, value }: LockFlags): LockRequest => ({
  key,
  ttlMs: parseTime('--ttl', ttl, TTL_MIN_MS),
  waitMs: wait === undefined ? undefined : wait === false ? 0 : parseTime('--wait', wait),
  value: value ?? `${hostname()} pid ${process.pid}`,
});

/** The connection options as variables, so that a nested `norikv` reaches the cluster that issued the token. */
const connectionVariables = (command: Command): NodeJS.ProcessEnv => {
  const { endpoints, certsDir, tokenFile } = command.optsWithGlobals<Record<string, string | undefined>>();
  return {
    ...(command.getOptionValueSourceWithGlobals('endpoints') === 'cli' && { NORIKV_ENDPOINTS: endpoints }),
    ...(certsDir && { NORIKV_CERTS_DIR: resolve(parsePath('--certs-dir', certsDir)) }),
    ...(tokenFile && { NORIKV_TOKEN_FILE: resolve(parsePath('--token-file', tokenFile)), NORIKV_TOKEN: undefined }),
  };
};
