// Runs the command of `norikv lock` for no longer than the lock is held.
import { type ChildProcess, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import type { Lock } from 'norikv-client';
import { BATCH_FILE_ADVICE, killWindowsTree } from '../../adapters/process/windows-programs.js';
import { CommandFailure, EXIT } from '../failure.js';
import { findProcess } from './process-table.js';
import { ProcessTree, RUNS_VARIABLE } from './process-tree.js';
import { type SignalRelay, signalStatus } from './signal-relay.js';
import { Watchdog } from './watchdog.js';

const IS_WINDOWS = process.platform === 'win32';

interface Job {
  /** The program and its arguments. */
  readonly words: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly ttlMs: number;
  readonly killAfterMs: number;
}

/**
 * Returns the command's exit code, once the lock may be released.
 *
 * @throws CommandFailure if the command cannot be started, or the lock was lost
 */
export const supervise = async (lock: Lock, job: Job, signals: SignalRelay): Promise<number> => {
  const runId = randomUUID();
  const watchdog = new Watchdog(runId, job.ttlMs, job.killAfterMs);
  const loss = (): string | undefined => (lock.signal.reason as Error | undefined)?.message ?? watchdog.alarm;
  const lost = Promise.race([once(lock.signal, 'abort'), watchdog.ended]);
  try {
    if (loss() !== undefined) throw lossFailure(`${loss()}. The command was not run.`);
    const child = await start(job, runId, signals);
    const root = IS_WINDOWS ? { pid: child.pid!, parent: process.pid, group: 0, start: 0 } : findProcess(child.pid!);
    if (root !== undefined) watchdog.guard(root);
    const tree = new ProcessTree(runId, root);

    await Promise.race([new Promise((resolve) => child.on('exit', resolve)), lost]);
    await signals.finish();
    if (loss() === undefined && (signals.isStopRequested || child.signalCode !== null)) {
      // A shell that dies of a signal leaves its current step running, which must not outlast the lock.
      tree.terminate(signals.terminatedGroup);
      await Promise.race([tree.untilEnded(job.ttlMs), lost]);
      await tree.stop(0);
    }
    // The watchdog may be what has ended the command.
    if (loss() === undefined) await watchdog.dismiss();
    const reason = loss();
    if (reason === undefined) return child.exitCode ?? signalStatus(child.signalCode!);

    if (IS_WINDOWS) {
      const isComplete = child.exitCode === null && killWindowsTree(child.pid!);
      throw lossFailure(
        `${reason}. The command was stopped${isComplete ? '' : ', but its descendants may still run'}.`,
      );
    }
    const survivors = await tree.stop(job.killAfterMs);
    // For platforms without a process table.
    child.kill('SIGKILL');
    const outcome = survivors.length === 0 ? 'The command was stopped' : `Cannot stop process ${survivors.join(', ')}`;
    throw lossFailure(`${reason}. ${outcome}.`);
  } finally {
    await Promise.all([signals.finish(), watchdog.dismiss()]);
  }
};

const lossFailure = (message: string): CommandFailure => new CommandFailure('LOCK_LOST', message, EXIT.lockLost);

const start = async ({ words, env }: Job, runId: string, signals: SignalRelay): Promise<ChildProcess> => {
  const [program = '', ...args] = words;
  const runs = `${env[RUNS_VARIABLE] ?? ''} ${runId}`.trim();
  try {
    // Node.js resets the ignored SIGHUP of nohup, so a session of its own protects the command instead.
    const child = signals.start(() =>
      spawn(program, args, {
        stdio: 'inherit',
        env: { ...env, [RUNS_VARIABLE]: runs },
        detached: signals.isHangupIgnored,
      }),
    );
    await once(child, 'spawn');
    // A signal cannot be sent to a command that has changed its user.
    return child.on('error', () => undefined);
  } catch (error) {
    throw startFailure(program, (error as NodeJS.ErrnoException).code);
  }
};

const startFailure = (program: string, code: string | undefined): CommandFailure => {
  const failed = `Cannot run ${JSON.stringify(program)}`;
  if (code === 'ENOENT') {
    return new CommandFailure('COMMAND_NOT_FOUND', `${failed}: ${whyNotFound(program)}.`, EXIT.commandNotFound);
  }
  let why = code === 'EACCES' ? 'it is not an executable file' : code;
  if (IS_WINDOWS) why = `it is not an executable file (${code}). ${BATCH_FILE_ADVICE}`;
  return new CommandFailure('COMMAND_NOT_EXECUTABLE', `${failed}: ${why}.`, EXIT.commandNotExecutable);
};

const whyNotFound = (program: string): string => {
  if (IS_WINDOWS) return `there is no such program. ${BATCH_FILE_ADVICE}`;
  if (!existsSync(program)) {
    return /[\s=|;]/.test(program)
      ? "there is no such program. For shell syntax, use -- sh -c '...'"
      : 'there is no such program';
  }
  if (!program.includes('/')) return `it is not in PATH. For the file in this directory, use ./${program}`;
  return 'its interpreter does not exist. Check the #! line, and that the file has no Windows line endings';
};
