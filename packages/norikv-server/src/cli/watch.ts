// norikv watch [KEY...]: changes as they happen. The cursor advances only after its batch has been written to stdout.

import { Command } from 'commander';
import type { Change, WatchBatch } from 'norikv-client';
import { EntryWriter } from '../adapters/http/entry-writer.js';
import { writeBatchJson } from '../adapters/http/result-json.js';
import { parsePath, takeText } from './arguments.js';
import { openCursorFile } from './cursor-file.js';
import { CommandFailure, EXIT, usageFailure } from './failure.js';
import { expiryText, flushOut, type KeyLine, writeError, writeKeyLines, writeOut, writeText } from './output.js';
import { sessionOptions, withClient } from './session.js';
import { StopSignal } from './stop-signal.js';

interface WatchFlags {
  readonly prefix?: readonly string[];
  readonly initial?: true;
  readonly partial?: true;
  readonly cursor?: string;
  readonly cursorFile?: string;
}

/** How long a stop waits for a reader of stdout that has stalled, or for a connection attempt. */
const STOP_MS = 1000;

const collect =
  (name: string) =>
  (text: string, earlier: readonly string[] = []): string[] => [...earlier, takeText(name)(text)];

export const watchCommand = (): Command =>
  new Command('watch')
    .description('Print the changes of keys and prefixes until interrupted')
    .argument('[key...]', 'keys to watch (default: all keys, unless --prefix is given)', collect('key'))
    .option('--prefix <TEXT>', 'watch the keys with this prefix; repeatable', collect('--prefix'))
    .option('--initial', 'print the existing keys first, unless there is a cursor')
    .option('--partial', 'let no Raft group wait for another, so that a transaction may arrive in parts')
    .option('--cursor <CURSOR>', 'resume after this cursor, with the same keys and prefixes')
    .option('--cursor-file <FILE>', 'resume from this file if it exists, and keep the latest cursor in it')
    .action(async (keys: readonly string[], flags: WatchFlags, command: Command) => {
      const session = sessionOptions(command);
      const { prefix: prefixes = [], initial = false, partial = false } = flags;
      const selection = { ...(keys.length > 0 && { keys }), ...(prefixes.length > 0 && { prefixes }) };
      if (flags.cursor !== undefined && flags.cursorFile !== undefined) {
        throw usageFailure('--cursor and --cursor-file are mutually exclusive');
      }
      if (flags.cursor?.trim() === '' && !initial) throw usageFailure('--cursor is empty; omit it, or add --initial');
      const file =
        flags.cursorFile === undefined ? undefined : await openCursorFile(parsePath('--cursor-file', flags.cursorFile));
      if (file?.cursor === '' && !initial) {
        throw usageFailure(
          `the cursor file ${flags.cursorFile} is empty; delete it to start at the present, or add --initial`,
        );
      }
      const isJson = session.output === 'json';
      const isContinued = flags.cursor !== undefined || file !== undefined;
      const write = isJson ? writeJsonLine : plainWriter(isContinued);
      let cursor = flags.cursor?.trim() || file?.cursor || undefined;
      const reportCursor = (): void => {
        if (!isJson && file === undefined && cursor !== undefined) writeError(`To resume, add --cursor ${cursor}`);
      };
      const moveTo = async (position: string | undefined): Promise<void> => {
        if (position !== cursor) await file?.save(position ?? '');
        cursor = position;
      };
      const signal = stopSignal(reportCursor);
      try {
        await withClient(session, async (client) => {
          for await (const batch of client.watch({ ...selection, initial, partial, cursor, signal })) {
            // The reader discards its keys at a reset, so no later run may continue from before it.
            if (batch.reset) await moveTo(undefined);
            await write(batch);
            await flushOut();
            await moveTo(batch.cursor ?? batch.resume);
          }
        });
      } catch (error) {
        const { code, message } = error as { code?: unknown; message: string };
        if (code === 'COMPACTED') {
          const remedy = file === undefined ? 'Replace --cursor with' : 'Delete the cursor file, and use';
          throw new CommandFailure(code, `${message} ${remedy} --initial.`);
        }
        if (code !== 'INVALID_ARGUMENT') reportCursor();
        if (!(signal.aborted && code === 'CANCELLED')) throw error;
      }
    });

/** Aborts at SIGINT or SIGTERM. If the command has not ended soon afterwards, calls `beforeExit` and exits. */
const stopSignal = (beforeExit: () => void): AbortSignal => {
  const controller = new AbortController();
  void new StopSignal().received.then(() => {
    controller.abort();
    setTimeout(() => {
      beforeExit();
      process.exit(EXIT.done);
    }, STOP_MS);
  });
  return controller.signal;
};

const writeJsonLine = (batch: WatchBatch): Promise<void> =>
  writeText(writeBatchJson(new EntryWriter(), batch).ascii('\n').take());

const toLine = ({ kind, key, value, expired, expiresAtMs }: Change, showsExpiry: boolean): KeyLine => {
  if (expired) return [kind, key, 'expired'];
  if (kind === 'touch') return [kind, key, expiryText(expiresAtMs)];
  return [kind, key, value, showsExpiry && expiresAtMs ? expiryText(expiresAtMs) : undefined];
};

/**
 * Writes the changes and resets to stdout, and what else a batch says to stderr.
 * @param isContinued the reader may have lines from an earlier run
 */
const plainWriter = (isContinued: boolean): ((batch: WatchBatch) => Promise<void>) => {
  // In a pipe, the value is the rest of the line.
  const showsExpiry = process.stdout.isTTY;
  let hasChanges = isContinued;
  let wasSynced = false;
  return async ({ changes, synced, reset }) => {
    if (reset && hasChanges) await writeOut('reset\n');
    hasChanges ||= changes.length > 0;
    const lines = changes.map((change) => toLine(change, showsExpiry));
    await writeKeyLines(lines, showsExpiry);
    if (synced !== wasSynced)
      writeError(
        synced
          ? 'Up to date. Watching for changes.'
          : 'Changes are delayed: the watch is behind, or a node or a Raft group is unreachable.',
      );
    wasSynced = synced;
  };
};
