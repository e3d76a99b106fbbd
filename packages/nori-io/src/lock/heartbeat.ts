// The holder's heartbeat: periodic updates of the lock file's mtime. It serves contenders that can check neither the
// holder's process nor its socket, because they run on another machine or the file system has no sockets.

import type { BigIntStats } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { fs } from '../builtin-module.js';
import { clearInterval, now, setInterval } from '../time.js';
import { whileBusy } from '../while-busy.js';

/** Heartbeat interval. */
export const BEAT_MS = 2000;
/** A holder that misses this many heartbeats is considered dead. */
const BEATS_MISSED_MAX = 15;
const POLLS_PER_BEAT = 2;

/** Result of watching a lock file: a heartbeat, none until the timeout, or a change of holder. */
export type Watched = 'beats' | 'silent' | 'changed';

/** Touches an open file until stopped, without keeping the process alive. */
export class Heartbeat {
  readonly #file: FileHandle;
  readonly #timer: NodeJS.Timeout;
  #beating: Promise<void> = Promise.resolve();

  constructor(file: FileHandle, beatMs = BEAT_MS) {
    this.#file = file;
    this.#timer = setInterval(() => this.#beat(), beatMs);
    this.#timer.unref();
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await this.#beating;
    await this.#file.close();
  }

  #beat(): void {
    const seconds = now() / 1000;
    // A failed update is just a missed heartbeat.
    this.#beating = this.#file.utimes(seconds, seconds).catch(() => undefined);
  }
}

/** Watches `path` for a heartbeat from a holder whose interval is `beatMs`. */
export async function watchBeats(path: string, beatMs: number, sleep: (ms: number) => Promise<void>): Promise<Watched> {
  const first = await statUncached(path);
  for (let poll = 0; poll < BEATS_MISSED_MAX * POLLS_PER_BEAT; poll++) {
    await sleep(beatMs / POLLS_PER_BEAT);
    const found = await statUncached(path);
    if (first === undefined || found === undefined || found.ino !== first.ino) return 'changed';
    if (found.mtimeNs !== first.mtimeNs) return 'beats';
  }
  return 'silent';
}

/** Opens the file before `stat`, which makes a network file system bypass its attribute cache. */
async function statUncached(path: string): Promise<BigIntStats | undefined> {
  try {
    const file = await whileBusy(() => fs.promises.open(path, 'r'));
    try {
      return await file.stat({ bigint: true });
    } finally {
      await file.close();
    }
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}
