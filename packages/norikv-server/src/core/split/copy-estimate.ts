import type { Clock } from 'nori-io';
import type { KeyHasher } from 'norikv-protocol';
import { manyGroupsFor } from '../../domain/cluster/default-groups.js';
import { evenRanges, SHARD_COUNT } from '../../domain/cluster/groups.js';
import type { SplitCopy, SplitFiles } from '../../ports/split.js';
import { Router } from '../requests/router.js';

/** Compactions of the second tree need more room than its keys do. */
const ROOM_FACTOR = 1.25;
/** What must stay free beside a copy, for the log and for flushes. */
const HEADROOM_BYTES_MAX = 256 * 2 ** 20;
const HEADROOM_SHARE = 1 / 8;
/** The samples are outdated once the tables have changed by this share, or at all after `SAMPLES_AGE_MS_MAX`. */
const CHANGE_MAX = 1 / 4;
const SAMPLES_AGE_MS_MAX = 600_000;
/** A smaller part of the copy says little about the rest. */
const EXTRAPOLATED_SHARE_MIN = 1 / 10;

export const headroomFor = (copyBytes: number): number => Math.min(HEADROOM_SHARE * copyBytes, HEADROOM_BYTES_MAX);

/**
 * Estimates the size of a split's copy of the local replica.
 *
 * The size of the present tables says little, because keys compress less well once their neighbours are in other
 * groups. So samples are rewritten as the copy would write them. Samples can mislead too, so a running copy is compared
 * with them. If it then does not fit, the estimate keeps that correction, and the next attempt waits for more room.
 */
export class CopyEstimate {
  readonly #files: SplitFiles;
  readonly #hasher: KeyHasher;
  readonly #clock: Clock;
  /** See `SplitFiles.sampleCopy`. */
  #ratios: readonly number[] = [1];
  #sampled: { readonly bytes: number; readonly groupCount: number; readonly atMs: number } | undefined;
  #sampling: Promise<void> | undefined;
  #correction = 1;

  constructor(files: SplitFiles, hasher: KeyHasher, clock: Clock) {
    this.#files = files;
    this.#hasher = hasher;
    this.#clock = clock;
  }

  /** False until the first `refresh` has ended. The estimate then assumes no compression. */
  get isSampled(): boolean {
    return this.#sampled !== undefined;
  }

  get bytes(): number {
    const { tableBytes, memtableBytes, scanIndexBytes } = this.#files.replicaSize();
    // A memtable may hold only overwrites, so it counts only while it is the larger part.
    return Math.max(tableBytes, memtableBytes) * this.#ratioUpTo(1) + scanIndexBytes;
  }

  /** The free space that a split needs before it begins. */
  get roomBytes(): number {
    const { bytes } = this;
    return Math.ceil(ROOM_FACTOR * bytes + headroomFor(bytes));
  }

  /** Takes new samples if the present ones are outdated. If the data is unreadable, it keeps them. */
  async refresh(groupCount: number = this.#sampled?.groupCount ?? manyGroupsFor(1)): Promise<void> {
    while (this.#sampling !== undefined) await this.#sampling;
    const { tableBytes, memtableBytes } = this.#files.replicaSize();
    const now = { bytes: Math.max(tableBytes, memtableBytes), groupCount, atMs: this.#clock.monotonic() };
    const last = this.#sampled;
    const change = last !== undefined && now.atMs - last.atMs < SAMPLES_AGE_MS_MAX ? CHANGE_MAX : 0;
    if (last?.groupCount === groupCount && Math.abs(now.bytes - last.bytes) <= change * last.bytes) return;
    const router = new Router(this.#hasher, evenRanges(SHARD_COUNT, groupCount));
    this.#sampling = this.#files
      .sampleCopy({ groupCount, groupOf: (key) => router.groupOf(key) })
      .catch(() => this.#ratios)
      .then((ratios) => {
        this.#ratios = ratios;
        this.#sampled = now;
        this.#sampling = undefined;
      });
    await this.#sampling;
  }

  /** What a running copy has yet to write. */
  remainingBytes(copy: SplitCopy): number {
    const left = this.#ratioUpTo(1) - this.#ratioUpTo(copy.copiedShare);
    return this.#files.replicaSize().tableBytes * left * this.#errorOf(copy);
  }

  /** Call it for a copy that is given up for lack of room. */
  learnFrom(copy: SplitCopy): void {
    this.#correction *= this.#errorOf(copy);
  }

  /** By how much the copy exceeds the estimate. What exceeds the uncompressed size is only overwritten values. */
  #errorOf({ copiedShare, writtenBytes }: SplitCopy): number {
    const expectedBytes = this.#files.replicaSize().tableBytes * this.#ratioUpTo(copiedShare);
    if (copiedShare < EXTRAPOLATED_SHARE_MIN || expectedBytes === 0) return 1;
    return Math.max(1, Math.min(writtenBytes / expectedBytes, 1 / this.#ratioUpTo(1)));
  }

  /** The copy of the first `share` of the tables, as a multiple of the uncompressed size of them all. */
  #ratioUpTo(share: number): number {
    const { length } = this.#ratios;
    const sum = this.#ratios.reduce(
      (total, ratio, at) => total + ratio * Math.max(0, Math.min(1, share * length - at)),
      0,
    );
    return (this.#correction * sum) / length;
  }
}
