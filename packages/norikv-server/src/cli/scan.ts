// norikv scan: keys and values in byte order, written as they arrive.

import { constants } from 'node:os';
import { Command } from 'commander';
import type { NoriClient, ScanOptions } from 'norikv-client';
import { EntryWriter } from '../adapters/http/entry-writer.js';
import { formatVersion } from '../adapters/http/version-text.js';
import { displayKey } from '../domain/display-text.js';
import type { ScanEntry } from '../domain/kv/read.js';
import { parseInteger, takePrefix, takeText } from './arguments.js';
import { usageFailure } from './failure.js';
import { addFreshness, type FreshnessFlags, parseFreshness } from './freshness.js';
import {
  appendColumns,
  bytesCell,
  exitEarly,
  formatTable,
  type OutputFormat,
  writeOut,
  writeResult,
  writeText,
} from './output.js';
import { boundsOf, type RangeFlags } from './range-flags.js';
import { sessionOptions, withClient, withSnapshotClient } from './session.js';

interface ScanFlags extends FreshnessFlags, RangeFlags {
  readonly limit?: string;
  readonly keysOnly?: boolean;
  readonly count?: boolean;
  readonly snapshot?: boolean;
}

const CHUNK_BYTES = 64 * 1024;

export const scanCommand = (): Command =>
  addFreshness(new Command('scan'))
    .description('List keys in byte order, one key<TAB>value per line')
    .option('--prefix <TEXT>', 'list only keys with this prefix', takePrefix)
    .option('--start <KEY>', 'list only keys from this one upwards, also with --reverse', takeText('--start'))
    .option('--end <KEY>', 'list only keys below this one, also with --reverse', takeText('--end'))
    .option('--after <KEY>', 'continue a listing after this key, which was its last', takeText('--after'))
    .option('--limit <N>', 'stop after this many keys')
    .option('--reverse', 'descending order')
    .option('--keys-only', 'omit the values')
    .option('--count', 'print only the number of keys')
    .option('--snapshot', 'read all keys at one instant (default, except with stale_ok)')
    .option('--no-snapshot', 'read each page from current data, so that the scan outlasts the loss of a node')
    .action(async (flags: ScanFlags, command: Command) => {
      const session = sessionOptions(command);
      const limit =
        flags.limit === undefined || flags.limit === 'Infinity'
          ? undefined
          : parseInteger('--limit', flags.limit, 1, Number.MAX_SAFE_INTEGER);
      const freshness = parseFreshness(flags);
      const snapshot = flags.snapshot ?? freshness.consistency !== 'stale_ok';
      const query = {
        ...freshness,
        ...(flags.prefix === undefined ? {} : { prefix: flags.prefix }),
        ...boundsOf(flags),
        ...(limit === undefined ? {} : { limit }),
        ...(flags.reverse ? { reverse: true } : {}),
        snapshot,
      };
      if (flags.count && flags.keysOnly) throw usageFailure('--count and --keys-only are mutually exclusive');
      if (snapshot && query.consistency === 'stale_ok') {
        throw usageFailure('--snapshot and --consistency stale_ok are mutually exclusive');
      }
      const { output } = session;
      const keysOnly = flags.keysOnly === true;
      await (snapshot ? withStoppableSnapshot : withClient)(session, async (client) => {
        if (flags.count) return writeCount(await countKeys(client, query), output);
        if (output === 'plain') return writePlain(client.scan({ ...query, keysOnly }));
        // These formats have the versions, which are stored with the values.
        if (output === 'table') return writeTable(client.scan(query), keysOnly);
        // `norikv import` takes this output, and would make a key without its expiry permanent.
        return writeArray(client.scan({ ...query, withExpiry: !keysOnly }), keysOnly);
      });
    });

/** A signal would otherwise end the process at once, and leave the snapshot open for a minute. */
const withStoppableSnapshot: typeof withClient = async (session, use) => {
  const stop = (name: NodeJS.Signals): void => void exitEarly(128 + constants.signals[name]);
  process.once('SIGINT', stop).once('SIGTERM', stop);
  try {
    return await withSnapshotClient(session, use);
  } finally {
    process.off('SIGINT', stop).off('SIGTERM', stop);
  }
};

const countKeys = async (client: NoriClient, { limit, reverse, ...range }: ScanOptions): Promise<number> => {
  if (limit === undefined) return client.count(range);
  let count = 0;
  for await (const _ of client.scan({ ...range, limit, reverse, keysOnly: true })) count++;
  return count;
};

const writeCount = (count: number, output: OutputFormat): Promise<void> =>
  writeResult(output, { json: { count }, table: { KEYS: String(count) }, plain: String(count) });

/** A line of plain output. It has no value in a keys-only scan. */
interface Line {
  readonly key: Uint8Array;
  readonly value?: Uint8Array;
}

/** Writes the entries in chunks, each as `append` formats it. */
const writeAll = async <T>(entries: AsyncIterable<T>, append: (out: EntryWriter, entry: T) => void): Promise<void> => {
  const out = new EntryWriter();
  try {
    for await (const entry of entries) {
      append(out, entry);
      if (out.length >= CHUNK_BYTES) await writeText(out.take());
    }
  } finally {
    // The error of a scan names its last key, so that key must have been printed.
    await writeText(out.take());
  }
};

const writePlain = (entries: AsyncIterable<Line>): Promise<void> =>
  writeAll(entries, (out, { key, value }) => {
    appendColumns(out, key, value);
    out.ascii('\n');
  });

/** Streams one JSON array, with one entry per line. */
const writeArray = async (entries: AsyncIterable<ScanEntry>, keysOnly: boolean): Promise<void> => {
  let isEmpty = true;
  await writeAll(entries, (out, entry) => {
    out.ascii(isEmpty ? '[\n{' : ',\n{');
    out.fields(entry, !keysOnly).ascii('}');
    isEmpty = false;
  });
  await writeOut(isEmpty ? '[]\n' : '\n]\n');
};

const writeTable = async (entries: AsyncIterable<ScanEntry>, keysOnly: boolean): Promise<void> => {
  const rows = [keysOnly ? ['KEY', 'VERSION'] : ['KEY', 'VALUE', 'VERSION']];
  for await (const { key, value, version } of entries) {
    rows.push([bytesCell(key, displayKey), ...(keysOnly ? [] : [bytesCell(value)]), formatVersion(version)]);
  }
  await writeOut(formatTable(rows));
};
