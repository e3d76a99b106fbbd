// Runs `norikv export`. Rows go to stdout in every output format, so the count goes to stderr.
import { fstatSync, ftruncate } from 'node:fs';
import { promisify } from 'node:util';
import { nodeFileSystem, systemClock } from 'nori-io';
import type { KeyRow } from '../../backup/key-row.js';
import { exportLines, INCOMPLETE_LINE } from '../../backup/transfer/export-lines.js';
import type { SalvageGap } from '../../backup/transfer/salvage.js';
import { escapeControls } from '../../domain/display-text.js';
import type { ScanEntry } from '../../domain/kv/read.js';
import type { BackupKeyFlags } from '../backup/keys.js';
import { ProgressLine } from '../backup/progress.js';
import { CommandFailure, describeFailure } from '../failure.js';
import { exitEarly, flushErrors, writeOut } from '../output.js';
import { type SessionOptions, withClient, withSnapshotClient } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { refuseWildcard } from '../wildcards.js';
import { withOutcome } from './outcome.js';
import { gapJson, gapLine, salvageFailure } from './salvage-report.js';
import { withTempDir } from './temp-dir.js';

const INCOMPLETE = 'The export is incomplete.';
const ROW_END = '}\n';

/** Does not wait for stdout, which may be a pipe that nobody reads. Temporary files are removed on exit. */
const exitOnStopSignal = (progress: ProgressLine, onStop: () => void): void =>
  void new StopSignal().received.then((name) => {
    const { line, exitCode } = describeFailure(new CommandFailure('CANCELLED', `Stopped by ${name}. ${INCOMPLETE}`));
    progress.note(line);
    onStop();
    exitEarly(exitCode);
  });

/** A failed write to a file is taken back, because a full disk could have cut it off between two rows. */
const writeRows = async (text: string): Promise<void> => {
  const before = fstatSync(process.stdout.fd);
  await writeOut(text).catch(async (error: Error) => {
    if (before.isFile()) await promisify(ftruncate)(process.stdout.fd, before.size).catch(() => {});
    throw new CommandFailure('OUTPUT_FAILED', `Cannot write to stdout (${error.message}).`);
  });
};

/** @param source a backup, or how to read the cluster */
export const runExport = async (
  prefix: string,
  source: BackupChoice | 'scan' | 'snapshot' | 'salvage',
  session: SessionOptions,
): Promise<void> => {
  const progress = new ProgressLine();
  const snapshot = source === 'snapshot';
  let output: 'empty' | 'started' | 'ended' = 'empty';
  // A part of an export must not import like the whole. Each write stops inside its last row, so that the output of a
  // killed command is invalid. A command that fails appends a marker.
  const write = async (text: string): Promise<void> => {
    if (output === 'ended') return;
    const previousEnd = output === 'started' ? ROW_END : '';
    output = 'started';
    await writeRows(previousEnd + text.slice(0, -ROW_END.length)).catch((error: unknown) => {
      output = 'ended';
      throw error;
    });
  };
  const markIncomplete = (): void => {
    if (output === 'started') writeOut(ROW_END + INCOMPLETE_LINE).catch(() => {});
    output = 'ended';
  };
  exitOnStopSignal(progress, markIncomplete);
  const print = async (entries: AsyncIterable<ScanEntry>): Promise<number> => {
    // Progress would garble rows that go to a terminal.
    const onProgress = process.stdout.isTTY ? undefined : (count: number) => progress.update(`Exported ${count} keys`);
    try {
      const count = await exportLines(entries, write, onProgress);
      if (output === 'started') {
        output = 'ended';
        await writeRows(ROW_END);
      }
      return count;
    } catch (error) {
      markIncomplete();
      throw withOutcome(error, INCOMPLETE);
    } finally {
      progress.end();
    }
  };
  if (source === 'salvage') {
    const { keys, gaps } = await salvage(session, prefix, print);
    if (session.output === 'json') progress.note(escapeControls(JSON.stringify({ keys, ranges: gaps.map(gapJson) })));
    else for (const line of [...gaps.map(gapLine), countLine(keys)]) progress.note(line);
    // The exit would cut off a list that is longer than the buffer of a pipe.
    await flushErrors();
    if (gaps.length > 0) throw salvageFailure(gaps);
    return;
  }
  const keys = await (typeof source === 'string'
    ? (snapshot ? withSnapshotClient : withClient)(session, (client) =>
        print(client.scan({ ...(prefix !== '' && { prefix }), withExpiry: true, snapshot })),
      )
    : withBackupKeys(source, prefix, print));
  if (keys === 0) refuseWildcard(prefix);
  progress.note(session.output === 'json' ? JSON.stringify({ keys }) : countLine(keys));
};

const countLine = (keys: number): string => `Exported ${keys} key${keys === 1 ? '' : 's'}.`;

const salvage = async (
  session: SessionOptions,
  prefix: string,
  print: (keys: AsyncIterable<KeyRow>) => Promise<number>,
): Promise<{ keys: number; gaps: readonly SalvageGap[] }> => {
  const [{ withBackupSource }, { Salvage }] = await Promise.all([
    import('../backup/remote-source.js'),
    import('../../backup/transfer/salvage.js'),
  ]);
  return withBackupSource(session, async (source) => {
    const reader = await Salvage.begin(source, systemClock);
    return { keys: await print(reader.rows(Buffer.from(prefix))), gaps: reader.gaps };
  });
};

/** The source of `norikv export --from`. */
interface BackupChoice extends BackupKeyFlags {
  readonly from: string;
  readonly at: string | undefined;
  readonly tempDir: string;
}

async function* flatten(batches: AsyncIterable<readonly KeyRow[]>): AsyncGenerator<KeyRow> {
  for await (const rows of batches) yield* rows;
}

/** Runs `use` with the keys of a backup. */
const withBackupKeys = async <T>(
  { from, tempDir, ...choice }: BackupChoice,
  prefix: string,
  use: (keys: AsyncIterable<KeyRow>) => Promise<T>,
): Promise<T> => {
  const [{ withBackup }, { readKeys }] = await Promise.all([
    import('../backup/reader.js'),
    import('../../backup/restore/read-keys.js'),
  ]);
  return withBackup(from, choice, (reader) =>
    withTempDir(nodeFileSystem, tempDir, (dir, fs) =>
      use(flatten(readKeys({ reader, prefix: Buffer.from(prefix), tempDir: dir, fs, clock: systemClock }))),
    ),
  );
};
