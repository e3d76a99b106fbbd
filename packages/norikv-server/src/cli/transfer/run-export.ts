// Runs `norikv export`. Rows go to stdout in every output format, so the count goes to stderr.
import { exportLines } from '../../backup/transfer/export-lines.js';
import type { ScanEntry } from '../../domain/kv/read.js';
import { ProgressLine } from '../backup/progress.js';
import { CommandFailure, describeFailure } from '../failure.js';
import { writeOut } from '../output.js';
import { type SessionOptions, withClient } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { type BackupChoice, withBackupKeys } from './backup-keys.js';
import { withOutcome } from './outcome.js';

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
