import { basename, dirname, join } from 'node:path';
import { fs } from '../builtin-module.js';
import type { DirectoryLock } from '../file-system.js';
import { fromNodeError, IoError } from '../io-error.js';
import { openHandle } from '../open-handle.js';
import { now } from '../time.js';
import { stayedBusy, whileBusy } from '../while-busy.js';
import { createClaim, linked, readClaim, removeClaim, removeIfExists, removeLeftover } from './claims.js';
import { requireAbandoned } from './damaged-lock.js';
import { BEAT_MS, Heartbeat } from './heartbeat.js';
import { holdFile, probeHeld } from './held-file.js';
import { holderLiveness, type LivenessProbes, systemProbes } from './holder-liveness.js';
import type { HeldFile } from './kernel-lock.js';
import { isLocal } from './local-file-system.js';
import {
  claimPath,
  listSiblings,
  newNonce,
  showsLiveness,
  siblingPath,
  socketName,
  temporaryPath,
} from './lock-names.js';
import { type DamagedLock, type FoundLock, type LockRecord, readLock } from './lock-record.js';
import { type ListeningSocket, listenOnSocket } from './lock-socket.js';
import { describeOwnProcess, type OwnProcess } from './own-process.js';
import { PathWatcher } from './path-watch.js';

const ATTEMPTS_MAX = 100;
/** The nonce of the first holder's imaginary predecessor. */
const NO_HOLDER = '0';

/**
 * Acquires the directory lock at the absolute `path`.
 *
 * Two processes must never write one directory, but the lock of a crashed process must not block its restart. Node has
 * no `flock`, and a PID file fails in containers, where the old and the new process are both PID 1. So the holder
 * listens on a Unix socket, which the kernel closes when it exits. A contender that can connect knows that the holder
 * lives. On Windows and macOS a held file serves instead (held-file.ts). Both only show liveness: the record is the
 * lock, so releases with and without them exclude each other.
 *
 *     LOCK                the holder's record (lock-record.ts)
 *     LOCK.<nonce>.sock   the socket on which that holder listens
 *     LOCK.<nonce>-*      the held file of that holder
 *     LOCK.<nonce>.tmp    a record that is not published yet
 *     LOCK.after-<nonce>  a claim to succeed that holder (claims.ts)
 *
 * 1. Read `LOCK` and follow the chain of claims. The last record is the current holder. Fail unless it is dead
 *    (holder-liveness.ts, damaged-lock.ts).
 * 2. Listen on the socket or hold a file, then write and sync a temporary record.
 * 3. If there was no lock, hard-link the record to `LOCK` and stop.
 * 4. Otherwise create the claim `LOCK.after-N`, where N is the dead holder's nonce. Without hard links, the first
 *    holder does the same with N = 0.
 * 5. Check that `LOCK` and the chain have not changed, rename the record over `LOCK`, and remove the claims.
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
export async function acquireLock(path: string): Promise<DirectoryLock> {
  try {
    const probes = systemProbes(describeOwnProcess());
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
  if (last?.record) {
    const verdict = await holderLiveness(last, probes);
    if (verdict === 'changed') return undefined;
    if (verdict !== 'dead') throw lockedBy(path, last.record, { alive: verdict === 'alive' }, probes.own);
  } else if (last) {
    try {
      await requireAbandoned(path, last);
    } catch (error) {
      // Another contender may have replaced the file, and swept the evidence.
      if ((await readChain(path)).nonces.at(-1) !== found.nonces.at(-1)) return undefined;
      throw error;
    }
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
  if (last) await sweep(path, nonce, found.nonces).catch(() => undefined);
  await own.watch.add(dirname(path));
  await own.watch.add(path);
  return own;
}

/** How a holder shows that it lives. */
interface LivenessSignals {
  readonly socket: ListeningSocket | undefined;
  readonly held: HeldFile | undefined;
  readonly heartbeat?: Heartbeat;
}

/** This process's record and liveness signals, from preparation to release. */
class OwnLock implements DirectoryLock {
  readonly watch = new PathWatcher();
  readonly #path: string;
  readonly #nonce: string;
  readonly #inode: string;
  readonly #socketName: string;
  readonly #socket: ListeningSocket | undefined;
  readonly #held: HeldFile | undefined;
  readonly #heartbeat: Heartbeat | undefined;
  #released = false;

  private constructor(path: string, { nonce, inode }: LockRecord, { socket, held, heartbeat }: LivenessSignals) {
    this.#path = path;
    this.#nonce = nonce;
    this.#inode = inode;
    this.#socketName = socketName(path, nonce);
    this.#socket = socket;
    this.#held = held;
    this.#heartbeat = heartbeat;
  }

  /** Starts the liveness signals and writes the temporary record. */
  static async prepare(path: string, nonce: string, own: OwnProcess): Promise<OwnLock> {
    const temporary = temporaryPath(path, nonce);
    const file = await whileBusy(() => openHandle(temporary, 'wx', 0o600));
    let socket: ListeningSocket | undefined;
    let held: HeldFile | undefined;
    try {
      socket = await listenOnSocket(path, socketName(path, nonce));
      // Some file systems fail to bind the socket but leave a regular file with its name.
      if (socket === undefined) await removeIfExists(siblingPath(path, socketName(path, nonce)));
      const { dev, ino } = fs.fstatSync(file.fd, { bigint: true });
      held = await holdFile(path, nonce, String(ino));
      const { platform, ...described } = own;
      const beats =
        platform === 'linux' && (socket === undefined || own.bootId === '' || !(await isLocal(dirname(path))));
      const record: LockRecord = {
        ...described,
        sinceMs: now(),
        device: String(dev),
        inode: String(ino),
        socket: socket === undefined ? '' : socketName(path, nonce),
        held: held === undefined ? '' : basename(held.path),
        beatMs: beats ? BEAT_MS : 0,
        nonce,
      };
      await file.writeFile(JSON.stringify(record));
      await file.datasync();
      if (beats) return new OwnLock(path, record, { socket, held, heartbeat: new Heartbeat(file) });
      await file.close();
      return new OwnLock(path, record, { socket, held });
    } catch (error) {
      await file.close().catch(() => undefined);
      await socket?.close();
      await held?.close();
      await removeIfExists(temporary);
      await removeIfExists(siblingPath(path, socketName(path, nonce)));
      throw error;
    }
  }

  /** Publishes the record, succeeding any dead holders in `found`. Returns false if another process won. */
  async publish(found: Found): Promise<boolean> {
    if (!(await this.#take(found))) return false;
    // Windows cannot delete a held file, and may refuse to look at it.
    if (this.#held) return process.platform === 'win32' || exists(this.#held.path);
    return this.#socket === undefined || (await exists(siblingPath(this.#path, this.#socketName)));
  }

  async #take({ chain, nonces }: Found): Promise<boolean> {
    const temporary = temporaryPath(this.#path, this.#nonce);
    if (chain.length === 0) {
      const isLinked = await linked(temporary, this.#path);
      if (isLinked !== undefined) return isLinked;
    }
    const claim = claimPath(this.#path, nonces.at(-1)!);
    if (!(await createClaim(temporary, claim)) || !(await this.#succeed(nonces, claim))) return false;
    for (const nonce of nonces) await removeClaim(claimPath(this.#path, nonce)).catch(unlessBusy);
    return true;
  }

  /** Replaces the lock if the chain still leads through `nonces` to this claim. Otherwise removes `claim`. */
  async #succeed(nonces: readonly string[], claim: string): Promise<boolean> {
    let succeeded = false;
    try {
      // A claimant that failed has withdrawn its claim, and another process may have made that claim since.
      const current = await readChain(this.#path);
      if (current.nonces.join() !== [...nonces, this.#nonce].join()) return false;
      await whileBusy(() => fs.promises.rename(temporaryPath(this.#path, this.#nonce), this.#path));
      succeeded = true;
      return true;
    } finally {
      if (!succeeded) await removeClaim(claim);
    }
  }

  removeTemporary(): Promise<void> {
    return removeLeftover(temporaryPath(this.#path, this.#nonce));
  }

  /** Removes the lock file if it is still ours, then stops listening. Idempotent. */
  async release(): Promise<void> {
    if (this.#released) return;
    this.#released = true;
    // A record that stayed in a moved directory would name a live process.
    const moved = join(await this.watch.locate(dirname(this.#path)), basename(this.#path));
    await this.watch.stop();
    try {
      for (const path of new Set([this.#path, moved])) {
        const current = await readLock(path);
        const isOwn = current?.record ? current.record.nonce === this.#nonce : current?.inode === this.#inode;
        if (!isOwn) continue;
        await removeIfExists(path);
        break;
      }
    } catch (error) {
      // A record that stays is stale once its held file is closed.
      if (!(this.#held && stayedBusy(error))) throw fromNodeError(error, 'unlock', this.#path);
    } finally {
      await this.#heartbeat?.stop();
      await this.#held?.close();
      if (this.#socket !== undefined) {
        await this.#socket.close();
        await removeIfExists(siblingPath(this.#path, this.#socketName));
      }
    }
  }
}

/** Removes the files of dead contenders. Only the holder may call it. */
async function sweep(path: string, ownNonce: string, dead: readonly string[]): Promise<void> {
  const inUse = new Set([ownNonce]);
  // A socket comes before the file that counts its probes, and keeps it.
  for (const sibling of await listSiblings(path)) {
    if (inUse.has(sibling.nonce)) continue;
    const isLive =
      showsLiveness(sibling) && !dead.includes(sibling.nonce) && (await probeHeld(path, sibling.name)) !== 'free';
    if (isLive) inUse.add(sibling.nonce);
    else await removeClaim(sibling.path);
  }
}

function unlessBusy(error: unknown): void {
  if (!stayedBusy(error)) throw error;
}

/** The lock file and its claims, as read from disk. */
interface Found {
  /** The lock, then the claims to succeed it. The last entry is the current holder. */
  readonly chain: readonly (FoundLock | DamagedLock)[];
  /** The chain's nonces, after {@link NO_HOLDER} if there is no lock file. */
  readonly nonces: readonly string[];
}

async function readChain(path: string): Promise<Found> {
  const chain: (FoundLock | DamagedLock)[] = [];
  const lock = await readLock(path);
  const nonces = lock ? [] : [NO_HOLDER];
  let found = lock ?? (await readClaim(claimPath(path, NO_HOLDER)));
  while (found) {
    // All contenders must make the same claim on a damaged record, so its position stands in for its nonce.
    const nonce = found.record?.nonce ?? `00${nonces.length}`;
    chain.push(found);
    nonces.push(nonce);
    found = await readClaim(claimPath(path, nonce));
  }
  return { chain, nonces };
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
  const mayBeReused =
    alive && !record.held.endsWith('.held') && record.socket === '' && record.startTime === '' && record.beatMs === 0;
  const advice = mayBeReused ? '. If that holder has ended and its process ID was reused, remove this file' : '';
  return new IoError('IO_LOCKED', message + advice, { path, holder: { pid, hostname, command, sinceMs, isOwn } });
}

const isSameProcess = (record: LockRecord, own: OwnProcess): boolean =>
  record.pid === own.pid &&
  record.startTime === own.startTime &&
  record.pidNamespace === own.pidNamespace &&
  record.bootId === own.bootId &&
  record.hostname === own.hostname;
