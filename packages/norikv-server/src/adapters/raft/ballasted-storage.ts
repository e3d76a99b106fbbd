import { LsmError } from 'nori-lsm';
import { type GroupWrite, type LogReservation, type NewGroup, RaftError, type RaftStorage } from 'nori-raft';
import type { WalStorage } from 'nori-raft/wal-storage';
import type { Ballast } from '../storage/ballast.js';

/** The share of the ballast's space that the log may use. The rest is for closing files and for the tables. */
const RESERVE_SHARE = 3 / 4;

/**
 * The Raft log on disk, with a {@link Ballast} to survive a full disk.
 *
 * When a write finds no space, the ballast is released and its space becomes the log's *reserve*. The store refuses new
 * writes until the ballast has been restored. Raft keeps running on the reserve, because reads need leaders, elections
 * and a few small entries. So this class sets no `RaftStorage.refusal`, which would silence the node. Without a
 * reserve, the writes in flight wait for space.
 */
export class BallastedStorage implements RaftStorage {
  readonly #wal: WalStorage;
  readonly #ballast: Ballast;
  /** Set while the last write failed for lack of space. */
  #failed: RaftError | undefined;
  #refusal: RaftError | undefined;
  #isBlocked = false;
  #writtenSince = 0;
  /** Called when {@link BallastedStorage.shortage} or {@link BallastedStorage.isBlocked} changes. */
  onRefusal: () => void = () => {};

  constructor(wal: WalStorage, ballast: Ballast) {
    this.#wal = wal;
    this.#ballast = ballast;
    ballast.onRestored = () => this.#updateRefusal();
    this.#updateRefusal();
  }

  get storedGroups() {
    return this.#wal.storedGroups;
  }

  /** Set while the disk is full. */
  get shortage(): RaftError | undefined {
    return this.#refusal;
  }

  /** Whether a write waits for space, because there is no reserve or it is used up. */
  get isBlocked(): boolean {
    return this.#isBlocked;
  }

  log(groupId: number) {
    return this.#wal.log(groupId);
  }

  write(writes: readonly GroupWrite[]): Promise<void> {
    if (this.#refusal === undefined)
      return this.#wal.write(writes).catch((error) => this.#retryAfterFull(error, writes));
    return this.#writeIntoReserve(writes);
  }

  async #retryAfterFull(error: unknown, writes: readonly GroupWrite[]): Promise<void> {
    if (!isFull(error)) throw error;
    await this.#onDiskFull(error);
    return this.#writeIntoReserve(writes);
  }

  async #writeIntoReserve(writes: readonly GroupWrite[]): Promise<void> {
    const bytes = bytesOf(writes);
    try {
      if (this.#ballast.isReleased && this.#writtenSince + bytes > this.#ballast.bytes * RESERVE_SHARE) throw full();
      await this.#releasingMore(() => this.#wal.write(writes));
    } catch (error) {
      if (isFull(error)) this.#noteWrite(error);
      throw error;
    }
    this.#writtenSince += bytes;
    this.#noteWrite(undefined);
  }

  async #releasingMore<T>(write: () => Promise<T>): Promise<T> {
    for (;;) {
      try {
        return await write();
      } catch (error) {
        if (!lacksSpace(error) || !((await this.#ballast.release()) || (await this.#ballast.releaseMore())))
          throw error;
      }
    }
  }

  #noteWrite(failure: RaftError | undefined): void {
    const wasBlocked = this.#isBlocked;
    this.#failed = failure;
    this.#isBlocked = failure !== undefined;
    this.#updateRefusal();
    if (this.#isBlocked !== wasBlocked) this.onRefusal();
  }

  /** Called when the tables or the meta file find no space. Resolves with whether there was a ballast to release. */
  releaseBallast(): Promise<boolean> {
    return this.#onDiskFull(undefined);
  }

  #onDiskFull(error: RaftError | undefined): Promise<boolean> {
    if (error !== undefined) this.#failed = error;
    this.#wal.dropKept();
    const released = this.#ballast.release();
    this.#updateRefusal();
    return released;
  }

  #updateRefusal(): void {
    if (!this.#ballast.isReleased) this.#writtenSince = 0;
    const isRefusing = this.#failed !== undefined || this.#ballast.isReleased;
    if (isRefusing === (this.#refusal !== undefined)) return;
    this.#refusal = isRefusing ? (this.#failed ?? full()) : undefined;
    this.onRefusal();
  }

  /** Runs `work`, and repeats it for as long as it lacks space and the ballast can give some. */
  async withRoom<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      if (!lacksSpace(error)) throw error;
      await this.releaseBallast();
      return this.#releasingMore(work);
    }
  }

  createGroup(group: NewGroup): Promise<void> {
    return this.withRoom(() => this.#wal.createGroup(group));
  }

  removeGroup(groupId: number): Promise<void> {
    return this.#wal.removeGroup(groupId);
  }

  /** See `WalStorage.shrink`. */
  shrink(): Promise<void> {
    return this.#wal.shrink();
  }

  /** See `WalStorage.freeSpace`. It may use the whole reserve. */
  freeSpace(): Promise<void> {
    return this.withRoom(() => this.#wal.freeSpace());
  }

  /** See `Ballast.releaseMore`. */
  releaseMore(): Promise<boolean> {
    return this.#ballast.releaseMore();
  }

  /** See `WalStorage.carryEarly`. */
  carryEarly(groupId: number, isEarly: boolean): void {
    this.#wal.carryEarly(groupId, isEarly);
  }

  /** The size of a released ballast, which takes its space back before the node accepts writes. Otherwise 0. */
  get releasedBytes(): number {
    return this.#ballast.isReleased ? this.#ballast.bytes : 0;
  }

  compact(groupId: number, index: number, wantedFrom?: number, storedTo?: number): void {
    this.#wal.compact(groupId, index, wantedFrom, storedTo);
  }

  reserve(groupId: number, index: number): void {
    // A full disk has no room for it.
    this.#wal.reserve(groupId, this.#refusal === undefined ? index : Number.POSITIVE_INFINITY);
  }

  reserveForPins(groupId: number, index: number): void {
    this.#wal.reserveForPins(groupId, this.#refusal === undefined ? index : Number.POSITIVE_INFINITY);
  }

  reservation(groupId: number): LogReservation | undefined {
    return this.#wal.reservation(groupId);
  }

  stalledMs(): number {
    return this.#wal.stalledMs();
  }

  stats(isSuspended?: (groupId: number) => boolean) {
    return this.#wal.stats(isSuspended);
  }

  get cut() {
    return this.#wal.cut;
  }

  async close(): Promise<void> {
    await this.#ballast.close();
    await this.#wal.close();
  }
}

const isFull = (error: unknown): error is RaftError => error instanceof RaftError && error.code === 'RAFT_NO_SPACE';

const lacksSpace = (error: unknown): boolean =>
  isFull(error) || (error instanceof LsmError && error.code === 'LSM_NO_SPACE');

const full = (): RaftError =>
  new RaftError('RAFT_NO_SPACE', 'The disk is full and the ballast file has been released. Free some space.');

const bytesOf = (writes: readonly GroupWrite[]): number => {
  let bytes = 0;
  for (const { entries } of writes) for (const { data } of entries) bytes += data.length + 16;
  return bytes;
};
