// norikv delete KEY, and norikv delete --prefix TEXT

import { Command } from 'commander';
import { systemClock } from 'nori-io';
import type { KeyRange, NoriClient, NoriError } from 'norikv-client';
import { bytesField } from '../adapters/http/bytes-field.js';
import { formatVersion } from '../adapters/http/version-text.js';
import { displayKey } from '../domain/display-text.js';
import { asSentence } from '../domain/punctuation.js';
import { parseVersion, takeBound, takePrefix, takeText } from './arguments.js';
import { isTransient, withRetries } from './bulk.js';
import { CommandFailure, usageFailure } from './failure.js';
import { keyCell, writeJson, writeResult } from './output.js';
import { type SessionOptions, sessionOptions, withClient } from './session.js';
import { keyNotFound } from './wildcards.js';

interface DeleteFlags {
  readonly ifVersion?: string;
  readonly prefix?: string;
  readonly start?: string;
  readonly after?: string;
  readonly end?: string;
  readonly all?: true;
  readonly dryRun?: true;
}

type TextRange = KeyRange & { readonly prefix?: string };

export const deleteCommand = (): Command =>
  new Command('delete')
    .description('Delete a key (exit code 3 if it does not exist), or all keys with a prefix or between bounds')
    .argument('[key]', 'key, 1 to 1024 bytes', takeText('key'))
    .option('--if-version <TERM.INDEX>', 'delete only if the key has this version')
    .option('--prefix <TEXT>', 'delete all keys with this prefix, without confirmation', takePrefix)
    .option('--start <KEY>', 'delete the keys from this one upwards', takeBound('--start'))
    .option('--after <KEY>', 'delete the keys above this one', takeBound('--after'))
    .option('--end <KEY>', 'delete the keys below this one', takeBound('--end'))
    .option('--all', 'delete all keys, without confirmation')
    .option('--dry-run', 'for many keys: print the number of keys, the first and the last, and delete nothing')
    .action(async (key: string | undefined, flags: DeleteFlags, command: Command) => {
      const session = sessionOptions(command);
      const range = rangeOf(flags);
      const targets = [key, Object.keys(range)[0], flags.all].filter((target) => target !== undefined).length;
      if (targets === 0) throw usageFailure("missing required argument 'key', or --prefix");
      if (targets > 1)
        throw usageFailure('a key, --prefix and --all are mutually exclusive. Bounds can narrow only --prefix');
      if (key !== undefined) {
        if (flags.dryRun) throw usageFailure('--dry-run requires --prefix or --all; nothing was deleted');
        await deleteKey(session, key, flags.ifVersion);
        return;
      }
      if (flags.ifVersion !== undefined) throw usageFailure('--if-version requires a key');
      await (flags.dryRun ? previewKeys : deleteKeys)(session, range);
    });

const rangeOf = ({ prefix, start, after, end }: DeleteFlags): TextRange => {
  if (start && after) throw usageFailure('--start and --after are mutually exclusive');
  if (!prefix && !(start ?? after) !== !end)
    throw usageFailure('a single bound needs --prefix, so that it spares the keys of others; nothing was deleted');
  return {
    ...(prefix && { prefix }),
    ...(start && { gte: start }),
    ...(after && { gt: after }),
    ...(end && { lt: end }),
  };
};

const deleteKey = async (session: SessionOptions, key: string, ifVersion: string | undefined): Promise<void> => {
  const condition = ifVersion === undefined ? {} : { ifVersion: parseVersion('--if-version', ifVersion) };
  const { deleted, version } = await withClient(session, (client) => client.delete(key, condition));
  const json = { key, deleted, version };
  if (!deleted) {
    if (session.output === 'json') await writeJson(json);
    throw keyNotFound(key);
  }
  await writeResult(session.output, {
    json,
    table: { KEY: keyCell(key), DELETED: 'yes', VERSION: formatVersion(version) },
    plain: `OK ${formatVersion(version)}`,
  });
};

/** The ends of the range show a prefix that is too short: `t:1` also has `t:10:a`. */
const previewKeys = async (session: SessionOptions, range: TextRange): Promise<void> => {
  const { prefix = '' } = range;
  const [count, first, last] = await withClient(session, (client) => {
    const end = async (reverse: boolean): Promise<Uint8Array | undefined> => {
      for await (const { key } of client.scan({ ...range, reverse, limit: 1, keysOnly: true })) return key;
      return undefined;
    };
    return Promise.all([client.count(range), end(false), end(true)]);
  });
  const cell = (key: Uint8Array | undefined): string => (key === undefined ? '-' : displayKey(key));
  const ends = first && last && { ...bytesField('first', first), ...bytesField('last', last) };
  const span = ends ? `, from ${cell(first)} to ${cell(last)}` : '';
  await writeResult(session.output, {
    json: { prefix, dryRun: true, count, ...ends },
    table: { PREFIX: keyCell(prefix), KEYS: String(count), FIRST: cell(first), LAST: cell(last) },
    plain: `Would delete ${count} ${count === 1 ? 'key' : 'keys'}${span}`,
  });
};

const deleteKeys = async (session: SessionOptions, range: TextRange): Promise<void> => {
  const { prefix = '' } = range;
  const progress = { deleted: 0 };
  try {
    await withClient(session, (client) => deleteAll(client, range, progress));
  } catch (error) {
    if (error instanceof CommandFailure) throw error;
    const { code, message } = error as { readonly code?: string; readonly message: string };
    if (code === 'INVALID_ARGUMENT') throw new CommandFailure(code, message);
    const count = `${code === 'OUTCOME_UNKNOWN' ? 'At least ' : ''}${progress.deleted} keys were deleted`;
    throw new CommandFailure(code ?? 'INTERNAL', `${asSentence(message)} ${count}. Run the command again to continue.`);
  }
  const { deleted } = progress;
  await writeResult(session.output, {
    json: { prefix, deleted },
    table: { PREFIX: keyCell(prefix), DELETED: String(deleted) },
    plain: `OK ${deleted} deleted`,
  });
};

const deleteAll = async (client: NoriClient, range: KeyRange, progress: { deleted: number }): Promise<void> => {
  /** Resolves to whether it has finished. After progress it does not throw, which renews the retries. */
  const attempt = async (): Promise<boolean> => {
    try {
      progress.deleted += await (Object.keys(range).length > 0
        ? client.deleteRange(range)
        : client.deletePrefix('', { all: true }));
      return true;
    } catch (error) {
      const { details, cause } = error as NoriError;
      if (details.deleted === undefined) throw error;
      progress.deleted += details.deleted;
      if (details.deleted > 0 && isTransient(error)) return false;
      // The error's own message counts only this attempt.
      throw cause;
    }
  };
  // A cluster that has no quorum from the start is reported at once.
  const mayRetry = (error: unknown): boolean =>
    progress.deleted > 0 ? isTransient(error) : (error as NoriError).code === 'RESOURCE_EXHAUSTED';
  for (let isDone = false; !isDone;) isDone = await withRetries(attempt, systemClock, mayRetry);
};
