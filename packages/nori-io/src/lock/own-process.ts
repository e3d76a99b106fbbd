// Process identity and liveness within one PID namespace. /proc never waits for a disk, so it is read synchronously.
import { basename, isAbsolute } from 'node:path';
import { builtinModule, fs } from '../builtin-module.js';

/** Identifies this process and its kernel. */
export interface OwnProcess {
  readonly platform: NodeJS.Platform;
  readonly pid: number;
  readonly hostname: string;
  readonly command: string;
  /** Empty if unavailable. */
  readonly bootId: string;
  /** Empty if unavailable. */
  readonly startTime: string;
  /** Kernel ID of this thread, or 0 if unavailable. A worker thread can exit before its process. */
  readonly thread: number;
  /** Empty if unavailable. */
  readonly pidNamespace: string;
}

interface Facts {
  readonly bootId: string;
  readonly startTime: string;
  readonly pidNamespace: string;
}

const NO_FACTS: Facts = { bootId: '', startTime: '', pidNamespace: '' };

/** On Windows, `/proc` would be an ordinary directory of the current drive. */
const hasProc = (): boolean => process.platform !== 'win32' && process.platform !== 'darwin';

let facts: Facts | undefined;

/** Describes this process. Immutable facts are read once. */
export function describeOwnProcess(): OwnProcess {
  if (hasProc()) facts ??= readFacts();
  return {
    platform: process.platform,
    pid: process.pid,
    hostname: read(() => fs.readFileSync('/proc/sys/kernel/hostname', 'utf8')) || builtinModule('node:os').hostname(),
    command: programName(),
    thread: ownThread(),
    ...(hasProc() ? facts! : NO_FACTS),
  };
}

/**
 * True if process `pid` exists in this PID namespace, started at `startTime` and still has `thread`. The last two
 * checks are skipped if the value is unknown. A thread exists until its pending writes have finished.
 */
export async function processLives(pid: number, startTime: string, thread: number): Promise<boolean> {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ESRCH') return false;
  }
  const found = readStat(pid);
  if (found === undefined) return true;
  // An unreaped zombie is dead unless it has other threads, which may still be writing.
  if (found.state === 'Z' && found.threads <= 1) return false;
  if (startTime !== '' && found.startTime !== startTime) return false;
  return thread === 0 || (await hasThread(pid, thread));
}

async function hasThread(pid: number, thread: number): Promise<boolean> {
  try {
    await fs.promises.access(`/proc/${pid}/task/${thread}`);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'ENOENT';
  }
}

/** The script's name as one word, or else the runtime's. Arguments may be secrets, and `node -e` has one in its place. */
function programName(): string {
  const script = process.argv[1] ?? '';
  return basename(isAbsolute(script) && fs.existsSync(script) ? script : process.execPath).replace(/\s/g, '_');
}

// Must be synchronous: an asynchronous call would return the ID of a thread pool thread.
function ownThread(): number {
  const [pid, , thread] = read(() => fs.readlinkSync('/proc/thread-self')).split('/');
  return Number(pid) === process.pid ? Number(thread) : 0;
}

function readFacts(): Facts {
  return {
    bootId: read(() => fs.readFileSync('/proc/sys/kernel/random/boot_id', 'utf8')),
    startTime: readStat(process.pid)?.startTime ?? '',
    pidNamespace: read(() => fs.readlinkSync('/proc/self/ns/pid')),
  };
}

/**
 * Parses /proc/PID/stat. Returns undefined if it is unreadable, or if /proc belongs to another PID namespace (`unshare
 * --pid` without a new /proc).
 */
function readStat(pid: number): { state: string; threads: number; startTime: string } | undefined {
  const self = read(() => fs.readlinkSync('/proc/self'));
  if (self !== String(process.pid)) return undefined;
  const stat = read(() => fs.readFileSync(`/proc/${pid}/stat`, 'utf8'));
  // Fields 3, 20 and 22. The command in field 2 may hold spaces and parentheses: count from its last ")".
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const state = fields[0];
  const threads = fields[17];
  const startTime = fields[19];
  if (state === undefined || threads === undefined || startTime === undefined) return undefined;
  return { state, threads: Number(threads), startTime };
}

function read(work: () => string): string {
  try {
    return hasProc() ? work().trim() : '';
  } catch {
    return '';
  }
}
