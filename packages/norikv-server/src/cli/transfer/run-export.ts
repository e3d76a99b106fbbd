// Runs `norikv export`. Rows go to stdout in every output format, so the count goes to stderr.
import { nodeFileSystem, systemClock } from 'nori-io';
import type { KeyRow } from '../../backup/key-row.js';
import { exportLines } from '../../backup/transfer/export-lines.js';
import type { SalvageGap } from '../../backup/transfer/salvage.js';
import { escapeControls } from '../../domain/display-text.js';
import type { ScanEntry } from '../../domain/kv/read.js';
import type { BackupKeyFlags } from '../backup/keys.js';
import { ProgressLine } from '../backup/progress.js';
import { CommandFailure, describeFailure } from '../failure.js';
import { exitEarly, flushErrors, writeOut } from '../output.js';
import { type Bounds, boundsTest } from '../range-flags.js';
import { type SessionOptions, withClient, withSnapshotClient } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { withOutcome } from './outcome.js';
import { gapJson, gapLine, salvageFailure } from './salvage-report.js';
import { withTempDir } from './temp-dir.js';

const INCOMPLETE = 'The export is incomplete.';

/** Does not wait for stdout, which may be a pipe that nobody reads. Temporary files are removed on exit. */
const exitOnStopSignal = (progress: ProgressLine): void =>
  void new StopSignal().received.then((name) => {
    const { line, exitCode } = describeFailure(new CommandFailure('CANCELLED', `Stopped by ${name}. ${INCOMPLETE}`));
    progress.note(line);
    exitEarly(exitCode);
  });

const write = (text: string): Promise<void> =>
  writeOut(text).catch((error: Error) => {
    throw new CommandFailure('OUTPUT_FAILED', `Cannot write to stdout (${error.message}).`);
  });

/** For the sources that select only by prefix. */
async function* within(rows: AsyncIterable<KeyRow>, bounds: Bounds): AsyncGenerator<KeyRow> {
  const contains = boundsTest(bounds);
  for await (const row of rows) if (contains(row.key)) yield row;
}

/** @param source a backup, or how to read the cluster */
export const runExport = async (
  { prefix, bounds }: { readonly prefix: string; readonly bounds: Bounds },
  source: BackupChoice | 'scan' | 'snapshot' | 'salvage',
  session: SessionOptions,
): Promise<void> => {
  const progress = new ProgressLine();
  const snapshot = source === 'snapshot';
  exitOnStopSignal(progress);
  const print = async (entries: AsyncIterable<ScanEntry>, isWhole?: () => boolean): Promise<number> => {
    // Progress would garble rows that go to a terminal.
    const onProgress = process.stdout.isTTY ? undefined : (count: number) => progress.update(`Exported ${count} keys`);
    try {
      return await exportLines(entries, write, { onProgress, isWhole });
    } catch (error) {
      throw withOutcome(error, INCOMPLETE);
    } finally {
      progress.end();
    }
  };
  const printWithin = (rows: AsyncIterable<KeyRow>, isWhole?: () => boolean): Promise<number> =>
    print(Object.keys(bounds).length > 0 ? within(rows, bounds) : rows, isWhole);
  if (source === 'salvage') {
    const { keys, gaps } = await salvage(session, prefix, printWithin);
    if (session.output === 'json') progress.note(escapeControls(JSON.stringify({ keys, ranges: gaps.map(gapJson) })));
    else for (const line of [...gaps.map(gapLine), countLine(keys)]) progress.note(line);
    // The exit would cut off a list that is longer than the buffer of a pipe.
    await flushErrors();
    if (gaps.length > 0) throw salvageFailure(gaps);
    return;
  }
  const keys = await (typeof source === 'string'
    ? (snapshot ? withSnapshotClient : withClient)(session, (client) =>
        print(client.scan({ ...(prefix !== '' && { prefix }), ...bounds, withExpiry: true, snapshot })),
      )
    : withBackupKeys(source, prefix, printWithin));
  progress.note(session.output === 'json' ? JSON.stringify({ keys }) : countLine(keys));
};

const countLine = (keys: number): string => `Exported ${keys} key${keys === 1 ? '' : 's'}.`;

const salvage = async (
  session: SessionOptions,
  prefix: string,
  print: (keys: AsyncIterable<KeyRow>, isWhole: () => boolean) => Promise<number>,
): Promise<{ keys: number; gaps: readonly SalvageGap[] }> => {
  const [{ withBackupSource }, { Salvage }] = await Promise.all([
    import('../backup/remote-source.js'),
    import('../../backup/transfer/salvage.js'),
  ]);
  return withBackupSource(session, async (source) => {
    const reader = await Salvage.begin(source, systemClock);
    return { keys: await print(reader.rows(Buffer.from(prefix)), () => reader.gaps.length === 0), gaps: reader.gaps };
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
