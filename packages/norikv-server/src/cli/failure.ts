// Exit codes and the one-line error on stderr. Service managers rely on the codes: `deploy/norikv.service` restarts a
// node after 1, but not after 2 or 4.
import { ConfigError } from '../config/config-error.js';
import { withoutKeys } from '../config/text.js';
import { CommandFailure, EXIT, type ExitCode, exitOfCode } from '../domain/command-failure.js';
import { displayKey } from '../domain/display-text.js';
import { excerpt } from '../domain/excerpt.js';
import { asSentence } from '../domain/punctuation.js';
import { StartupError, type StartupErrorCode } from '../domain/startup-error.js';

export { CommandFailure, EXIT, type ExitCode };

/**
 * The exit code of each startup error. `failed`: the cause may be transient, or is fixed on another machine.
 * `needsHelp`: a restart would fail again or, after `DATA_DIR_LOST`, start with an empty directory.
 */
export const STARTUP_EXIT: Readonly<Record<StartupErrorCode, ExitCode>> = {
  DATA_DIR_LOCKED: EXIT.failed,
  DATA_DIR_NOT_WRITABLE: EXIT.failed,
  DATA_DIR_FOREIGN: EXIT.needsHelp,
  DATA_DIR_OTHER_NODE: EXIT.needsHelp,
  DATA_DIR_IN_CLUSTER: EXIT.needsHelp,
  DATA_DIR_LOST: EXIT.needsHelp,
  DATA_DIR_NEWER_FORMAT: EXIT.needsHelp,
  DATA_CORRUPT: EXIT.needsHelp,
  KEY_MISSING: EXIT.needsHelp,
  KEY_REQUIRED: EXIT.needsHelp,
  KEY_COMMAND_FAILED: EXIT.failed,
  DATA_OUTDATED: EXIT.needsHelp,
  NODE_REMOVED: EXIT.needsHelp,
  NODE_ID_KNOWN: EXIT.needsHelp,
  NODE_ID_IN_USE: EXIT.failed,
  CLUSTER_MISMATCH: EXIT.needsHelp,
  PROTOCOL_MISMATCH: EXIT.needsHelp,
  SHARD_COUNT_MISMATCH: EXIT.needsHelp,
  BOOTSTRAP_REFUSED: EXIT.failed,
  ADDRESS_IN_USE: EXIT.failed,
  ADDRESS_UNUSABLE: EXIT.failed,
};

/** Ends a command silently, with the exit code of another program or of a signal. */
export class ExitStatus extends Error {
  override readonly name = 'ExitStatus';

  constructor(readonly status: number) {
    super(`Exit code ${status}`);
  }
}

/** A usage error, with exit code 2. */
export const usageFailure = (message: string): CommandFailure => new CommandFailure('USAGE', message, EXIT.usage);

/** A token that NoriKV has generated. The group is the part that is not secret. */
export const TOKEN = /(nkv_[0-9a-f]{12}_)[\w-]+/g;

/** The exit code and line of any error. Errors with a `code` of their own keep it. */
export const describeFailure = (error: unknown): { exitCode: ExitCode; line: string } => {
  const code = codeOf(error);
  // Messages quote arguments, and a token is easily pasted in the wrong place.
  const message = withKey(error instanceof Error ? error.message : String(error), error).replace(TOKEN, '$1...');
  const exitCode = exitCodeOf(error);
  const line = `norikv: ${code}: ${message.trim().replace(/\s*[\r\n]+\s*/g, ' ')}`;
  return { exitCode, line: exitCode === EXIT.usage ? withoutKeys(line) : line };
};

interface KeyedError {
  readonly details?: { readonly key?: string | Uint8Array };
  readonly cause?: KeyedError;
}

/** The SDK keeps keys out of its messages, which programs log. An operator needs to see them. */
const withKey = (message: string, error: unknown): string => {
  const { details, cause } = (error ?? {}) as KeyedError;
  const key = details?.key ?? cause?.details?.key;
  return key === undefined ? message : `${asSentence(message)} Key: ${excerpt(displayKey(Buffer.from(key)))}`;
};

const codeOf = (error: unknown): string => {
  const code = (error as { code?: unknown } | null | undefined)?.code;
  return typeof code === 'string' && code !== '' ? code : 'INTERNAL';
};

const exitCodeOf = (error: unknown): ExitCode => {
  if (error instanceof CommandFailure) return error.exitCode;
  if (error instanceof StartupError) return STARTUP_EXIT[error.code];
  return error instanceof ConfigError ? EXIT.usage : exitOfCode(codeOf(error));
};
