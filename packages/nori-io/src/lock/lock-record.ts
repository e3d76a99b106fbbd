import type { FileHandle } from 'node:fs/promises';
import { fs } from '../builtin-module.js';
import type { LockHolder } from '../lock-holder.js';
import { whileBusy } from '../while-busy.js';

/**
 * The JSON object in a lock file. It names the holder and gives what is needed to check its liveness. Unknown strings
 * are empty. See docs/formats/lock-file.md.
 */
export interface LockRecord extends LockHolder {
  /** Boot ID of the holder's kernel. */
  readonly bootId: string;
  /** Start time of the process, in clock ticks since boot. */
  readonly startTime: string;
  /** Kernel ID of the locking thread, or 0. */
  readonly thread: number;
  /** Target of /proc/self/ns/pid. */
  readonly pidNamespace: string;
  /** Device and inode of the lock file as the holder sees it. A copy of the file has different ones. */
  readonly device: string;
  readonly inode: string;
  /** Name of the holder's socket in the same directory. */
  readonly socket: string;
  /** Windows and macOS: name of the holder's held file in the same directory. Older releases have none. */
  readonly held: string;
  /** Heartbeat interval, or 0 for none. */
  readonly beatMs: number;
  /** Hexadecimal, unique to this acquisition. */
  readonly nonce: string;
}

/** A lock file or claim as read from disk. */
export interface FoundLock {
  readonly record: LockRecord;
  /** Where the record was read. */
  readonly path: string;
  /** Device and inode of the file at `path`. */
  readonly device: string;
  readonly inode: string;
}

/** A lock file or claim that contains no record. */
export interface DamagedLock {
  readonly record?: undefined;
  readonly path: string;
  readonly inode: string;
  readonly content: 'empty' | 'zeros' | 'other';
}

/** Far more than any record. A longer file is not read to its end. */
const RECORD_BYTES_MAX = 64 * 1024;

/** Reads a lock file, if it exists. */
export async function readLock(path: string): Promise<FoundLock | DamagedLock | undefined> {
  let file: FileHandle;
  try {
    file = await whileBusy(() => fs.promises.open(path, 'r'));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === 'ENOENT' || code === 'ENOTDIR') return undefined;
    throw error;
  }
  try {
    const { dev, ino, size } = fs.fstatSync(file.fd, { bigint: true });
    const { buffer, bytesRead } = await file.read(Buffer.alloc(RECORD_BYTES_MAX), 0, RECORD_BYTES_MAX, 0);
    const text = buffer.toString('utf8', 0, bytesRead);
    const record = parseRecord(text);
    if (record) return { record, path, device: String(dev), inode: String(ino) };
    const isZeroed = size <= RECORD_BYTES_MAX && buffer.every((byte) => byte === 0);
    return { path, inode: String(ino), content: text === '' ? 'empty' : isZeroed ? 'zeros' : 'other' };
  } finally {
    await file.close();
  }
}

function parseRecord(text: string): LockRecord | undefined {
  let value: Record<string, unknown> | null;
  try {
    value = JSON.parse(text) as Record<string, unknown> | null;
  } catch {
    return undefined;
  }
  if (value === null || !Number.isInteger(value.pid) || !/^[0-9a-f]+$/.test(String(value.nonce))) return undefined;
  const socket = String(value.socket ?? '');
  return {
    pid: value.pid as number,
    hostname: String(value.hostname),
    // Earlier releases stored the whole command line, which may hold secrets.
    command: String(value.command)
      .replace(/\s.*/s, '')
      .replace(/.*[/\\]/, ''),
    sinceMs: new Date(Number(value.sinceMs)).getTime() || 0,
    bootId: String(value.bootId ?? ''),
    startTime: String(value.startTime ?? ''),
    thread: Number.isInteger(value.thread) ? (value.thread as number) : 0,
    pidNamespace: String(value.pidNamespace ?? ''),
    device: String(value.device ?? ''),
    inode: String(value.inode ?? ''),
    // The socket must be in the lock file's directory.
    socket: socket.includes('/') ? '' : socket,
    held: String(value.held ?? ''),
    beatMs: Number.isFinite(value.beatMs) ? (value.beatMs as number) : 0,
    nonce: String(value.nonce),
  };
}
