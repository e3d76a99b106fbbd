// Runs `norikv export`. Rows go to stdout in every output format, so the count goes to stderr.
import { nodeFileSystem, systemClock } from 'nori-io';
import type { KeyRow } from '../../backup/key-row.js';
import { exportLines } from '../../backup/transfer/export-lines.js';
import type { ScanEntry } from '../../domain/kv/read.js';
import { ProgressLine } from '../backup/progress.js';
import { CommandFailure, describeFailure } from '../failure.js';
import { writeOut } from '../output.js';
import { type SessionOptions, withClient } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { withOutcome } from './outcome.js';
import { withTempDir } from './temp-dir.js';

const INCOMPLETE = 'The export is incomplete.';

/** Exits at once: stdout may be a pipe that nobody reads, and temporary files are removed on exit. */
const exitOnStopSignal = (progress: ProgressLine): void =>
  void new StopSignal().received.then((name) => {
    const { line, exitCode } = describeFailure(new CommandFailure('CANCELLED', `Stopped by ${name}. ${INCOMPLETE}`));
    progress.note(line);
    process.exit(exitCode);
  });

const writeRows = (text: string): Promise<void> =>
  writeOut(text).catch((error: Error) => {
    throw new CommandFailure('OUTPUT_FAILED', `Cannot write to stdout (${error.message}).`);
  });

/** @param backup undefined to read the cluster */
export const runExport = async (
  prefix: string,
  backup: BackupChoice | undefined,
  session: SessionOptions,
): Promise<void> => {
  const progress = new ProgressLine();
  exitOnStopSignal(progress);
  const print = async (entries: AsyncIterable<ScanEntry>): Promise<number> => {
    // Progress would garble rows that go to a terminal.
    const onProgress = process.stdout.isTTY ? undefined : (count: number) => progress.update(`Exported ${count} keys`);
    try {
      return await exportLines(entries, writeRows, onProgress);
    } catch (error) {
      throw withOutcome(error, INCOMPLETE);
    } finally {
      progress.end();
    }
  };
  const keys = await (backup === undefined
    ? withClient(session, (client) => print(client.scan({ prefix, withExpiry: true })))
    : withBackupKeys(backup, prefix, print));
  progress.note(session.output === 'json' ? JSON.stringify({ keys }) : `Exported ${keys} key${keys === 1 ? '' : 's'}.`);
};

/** The source of `norikv export --from`. */
interface BackupChoice {
  readonly from: string;
  readonly at: string | undefined;
  readonly tempDir: string;
}

async function* flatten(batches: AsyncIterable<readonly KeyRow[]>): AsyncGenerator<KeyRow> {
  for await (const rows of batches) yield* rows;
}

/** Runs `use` with the keys of a backup. */
const withBackupKeys = async <T>(
  { from, at, tempDir }: BackupChoice,
  prefix: string,
  use: (keys: AsyncIterable<KeyRow>) => Promise<T>,
): Promise<T> => {
  const [{ withBackup }, { readKeys }] = await Promise.all([
    import('../backup/reader.js'),
    import('../../backup/restore/read-keys.js'),
  ]);
  return withBackup(from, at, (reader) =>
    withTempDir(tempDir, (dir) =>
      use(
        flatten(
          readKeys({ reader, prefix: Buffer.from(prefix), tempDir: dir, fs: nodeFileSystem, clock: systemClock }),
        ),
      ),
    ),
  );
};
