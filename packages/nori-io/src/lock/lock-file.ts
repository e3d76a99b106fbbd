import fs from 'node:fs';
import { basename, dirname } from 'node:path';
import type { DirectoryLock } from '../file-system.js';
import { fromNodeError, IoError } from '../io-error.js';
import { now } from '../time.js';
import { whileBusy } from '../while-busy.js';
import { createClaim, linked, readClaim, removeClaim, removeIfExists } from './claims.js';
import { BEAT_MS, Heartbeat } from './heartbeat.js';
import { holderLiveness, type LivenessProbes, systemProbes } from './holder-liveness.js';
import { isLocal } from './local-file-system.js';
import { type FoundLock, type LockRecord, readLock } from './lock-record.js';
import { type ListeningSocket, listenOnSocket, probeSocket } from './lock-socket.js';
import { describeOwnProcess, type OwnProcess } from './own-process.js';
import { PathWatcher } from './path-watch.js';

const ATTEMPTS_MAX = 100;
/** The nonce of the first holder's imaginary predecessor. */
const NO_HOLDER = '0';

/**
 * Acquires the directory lock at the absolute `path`. `newNonce` returns a unique hexadecimal string.
 *
 * Two processes must never write one directory, but the lock of a crashed process must not block its restart. Node has
 * no `flock`, and a PID file fails in containers, where the old and the new process are both PID 1. So the holder
 * listens on a Unix socket, which the kernel closes when it exits. A contender that can connect knows that the holder
 * lives.
 *
 *     LOCK                the holder's record (lock-record.ts)
 *     LOCK.<nonce>.sock   the socket on which that holder listens
 *     LOCK.<nonce>.tmp    a record that is not published yet
 *     LOCK.after-<nonce>  a claim to succeed that holder (claims.ts)
 *
 * 1. Read `LOCK` and follow the chain of claims. The last record is the current holder. Fail unless it is dead
 *    (holder-liveness.ts).
 * 2. Listen on the socket, then write and sync a temporary record.
 * 3. If there was no lock, hard-link the record to `LOCK` and stop.
 * 4. Otherwise create the claim `LOCK.after-N`, where N is the dead holder's nonce. Without hard links, the first
 *    holder does the same with N = 0.
 * 5. Check that `LOCK` has not changed, rename the record over it, and remove the claims.
 * 6. Sweep the files that dead contenders left.
 *
 * A contender that loses a race in steps 3 to 5 starts again.
 *
 * Invariants:
 * - A record is complete and synced before it is visible as a lock or claim.
 * - Only the creator of a claim replaces a stale lock. Removing the lock and creating a new one would be two steps, and
 *   another process could acquire it in between.
 * - A claim is removed only after the rename, so a process that recreates it finds that `LOCK` has changed.
 * - The sweep may remove a live contender's unpublished files. That contender finds its record or socket missing and
 *   starts again.
 */
export async function acquireLock(path: string, newNonce: () => string): Promise<DirectoryLock> {
  try {
    const probes = systemProbes(await describeOwnProcess());
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const lock = await attemptLock(path, newNonce(), probes);
      if (lock) return lock;
    }
  } catch (error) {
    throw fromNodeError(error, 'lock', path);
  }
  throw new IoError('IO_LOCKED', `Cannot lock ${path}: other processes keep taking it`, { path });
}

/** One attempt. Returns undefined after a lost race, and throws if a live process holds the lock. */
async function attemptLock(path: string, nonce: string, probes: LivenessProbes): Promise<DirectoryLock | undefined> {
  const found = await readChain(path);
  const last = found.chain.at(-1);
  if (last) {
    const verdict = await holderLiveness(last, probes);
    if (verdict === 'changed') return undefined;
    if (verdict !== 'dead') throw lockedBy(path, last.record, { alive: verdict === 'alive' }, probes.own);
  }
  const own = await OwnLock.prepare(path, nonce, probes.own);
  let taken = false;
  try {
    taken = await own.publish(found);
  } finally {
    await own.removeTemporary();
    if (!taken) await own.release();
  }
  if (!taken) return undefined;
  // Leftover files are harmless.
  if (last) await sweep(path, nonce).catch(() => undefined);
  await own.watch.add(dirname(path));
  await own.watch.add(path);
  return own;
}

/** This process's record, socket and heartbeat, from preparation to release. */
class OwnLock implements DirectoryLock {
  readonly watch = new PathWatcher();
  readonly #path: string;
  readonly #nonce: string;
  readonly #socketName: string;
  readonly #socket: ListeningSocket | undefined;
  readonly #heartbeat: Heartbeat | undefined;
  #released = false;

  private constructor(
    path: string,
    nonce: string,
    socket: ListeningSocket | undefined,
    heartbeat: Heartbeat | undefined,
  ) {
    this.#path = path;
    this.#nonce = nonce;
    this.#socketName = socketName(path, nonce);
    this.#socket = socket;
    this.#heartbeat = heartbeat;
  }

  /** Listens on the socket and writes the temporary record. */
  static async prepare(path: string, nonce: string, own: OwnProcess): Promise<OwnLock> {
    const temporary = temporaryPath(path, nonce);
    const file = await whileBusy(() => fs.promises.open(temporary, 'wx', 0o644));
    let socket: ListeningSocket | undefined;
    try {
      socket = await listenOnSocket(path, socketName(path, nonce));
      // Some file systems fail to bind the socket but leave a regular file with its name.
      if (socket === undefined) await removeIfExists(siblingPath(path, socketName(path, nonce)));
      const { dev, ino } = await file.stat({ bigint: true });
      const { platform, ...described } = own;
      const beats =
        platform === 'linux' && (socket === undefined || own.bootId === '' || !(await isLocal(dirname(path))));
      const record: LockRecord = {
        ...described,
        sinceMs: now(),
        device: String(dev),
        inode: String(ino),
        socket: socket === undefined ? '' : socketName(path, nonce),
        beatMs: beats ? BEAT_MS : 0,
        nonce,
      };
      await file.writeFile(JSON.stringify(record));
      await file.datasync();
      if (beats) return new OwnLock(path, nonce, socket, new Heartbeat(file));
      await file.close();
      return new OwnLock(path, nonce, socket, undefined);
    } catch (error) {
      await file.close().catch(() => undefined);
      await socket?.close();
      await removeIfExists(temporary);
      await removeIfExists(siblingPath(path, socketName(path, nonce)));
      throw error;
    }
  }

  /** Publishes the record, succeeding any dead holders in `found`. Returns false if another process won. */
  async publish(found: Found): Promise<boolean> {
    if (!(await this.#take(found))) return false;
    return this.#socket === undefined || (await exists(siblingPath(this.#path, this.#socketName)));
  }

  async #take({ holder, chain }: Found): Promise<boolean> {
    const temporary = temporaryPath(this.#path, this.#nonce);
    if (chain.length === 0) {
      const isLinked = await linked(temporary, this.#path);
      if (isLinked !== undefined) return isLinked;
    }
    const nonces = [...(holder === undefined ? [NO_HOLDER] : []), ...chain.map(({ record }) => record.nonce)];
    const claim = claimPath(this.#path, nonces.at(-1)!);
    if (!(await createClaim(temporary, claim)) || !(await this.#succeed(holder, claim))) return false;
    for (const nonce of nonces) await removeClaim(claimPath(this.#path, nonce));
    return true;
  }

  /** Replaces the lock if `holder` still has it. Otherwise removes `claim`. */
  async #succeed(holder: string | undefined, claim: string): Promise<boolean> {
    let succeeded = false;
    try {
      const current = await readLock(this.#path);
      if (current?.record.nonce !== holder) return false;
      await whileBusy(() => fs.promises.rename(temporaryPath(this.#path, this.#nonce), this.#path));
      succeeded = true;
      return true;
    } finally {
      if (!succeeded) await removeClaim(claim);
    }
  }

  removeTemporary(): Promise<void> {
    return removeIfExists(temporaryPath(this.#path, this.#nonce));
  }

  /** Removes the lock file if it is still ours, then stops listening. Idempotent. */
  async release(): Promise<void> {
    if (this.#released) return;
    this.#released = true;
    await this.watch.stop();
    try {
      const current = await readLock(this.#path);
      if (current?.record.nonce === this.#nonce) await removeIfExists(this.#path);
    } catch (error) {
      throw fromNodeError(error, 'unlock', this.#path);
    } finally {
      await this.#heartbeat?.stop();
      if (this.#socket !== undefined) {
        await this.#socket.close();
        await removeIfExists(siblingPath(this.#path, this.#socketName));
      }
    }
  }
}

/** Removes the files of dead contenders. Only the holder may call it. */
async function sweep(path: string, ownNonce: string): Promise<void> {
  const prefix = `${basename(path)}.`;
  for (const name of await whileBusy(() => fs.promises.readdir(dirname(path)))) {
    if (!name.startsWith(prefix)) continue;
    const [, nonce, kind] =
      /^(?:after-)?([0-9a-f]+)(\.tmp|\.tmp\.claim|\.sock|)$/.exec(name.slice(prefix.length)) ?? [];
    if (nonce === undefined || nonce === ownNonce) continue;
    if (kind === '.sock' && (await probeSocket(path, name)) !== 'refused') continue;
    await removeClaim(siblingPath(path, name));
  }
}

const siblingPath = (path: string, name: string): string => `${dirname(path)}/${name}`;
const socketName = (path: string, nonce: string): string => `${basename(path)}.${nonce}.sock`;
const temporaryPath = (path: string, nonce: string): string => `${path}.${nonce}.tmp`;
const claimPath = (path: string, nonce: string): string => `${path}.after-${nonce}`;

/** The lock file and its claims, as read from disk. */
interface Found {
  /** Nonce in the lock file, or undefined if there is no lock file. */
  readonly holder: string | undefined;
  /** The lock, then the claims to succeed it. The last entry is the current holder. */
  readonly chain: readonly FoundLock[];
}

async function readChain(path: string): Promise<Found> {
  const chain: FoundLock[] = [];
  const lock = await readLock(path);
  let found = lock ?? (await readClaim(claimPath(path, NO_HOLDER)));
  while (found) {
    chain.push(found);
    found = await readClaim(claimPath(path, found.record.nonce));
  }
  return { holder: lock?.record.nonce, chain };
}

async function exists(path: string): Promise<boolean> {
  try {
    await whileBusy(() => fs.promises.lstat(path));
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
    throw error;
  }
}

function lockedBy(path: string, record: LockRecord, { alive }: { readonly alive: boolean }, own: OwnProcess): IoError {
  const { pid, hostname, command, sinceMs } = record;
  const holder = `process ${pid} on ${hostname}`;
  const since = new Date(sinceMs).toISOString();
  const isOwn = alive && isSameProcess(record, own);
  const message = isOwn
    ? `Cannot lock ${path}: this very process (${pid}) has held it since ${since}. Close or reuse that instance`
    : alive
      ? `Cannot lock ${path}: ${holder} has held it since ${since} (${command})`
      : `Cannot lock ${path}: ${holder} took it at ${since} (${command}) and may still be running. ` +
        'If you are sure that it is not, remove this file and try again';
  return new IoError('IO_LOCKED', message, { path, holder: { pid, hostname, command, sinceMs, isOwn } });
}

const isSameProcess = (record: LockRecord, own: OwnProcess): boolean =>
  record.pid === own.pid &&
  record.startTime === own.startTime &&
  record.pidNamespace === own.pidNamespace &&
  record.bootId === own.bootId &&
  record.hostname === own.hostname;
