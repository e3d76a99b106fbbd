import { Buffer } from 'node:buffer';
import { crc32c, type File, type FileSystem, readU32LE, writeU32LE } from 'nori-io';
import { decodeMessage, encodeMessage, type Outcomes } from '../messages.js';
import { discard, readRange } from '../storage/checked-file.js';
import { RecentValues } from './recent-values.js';

export const OUTCOMES_FILE = 'raft-outcomes';
const COMMANDS_MAX = 2 ** 19;
/** The file keeps this many outcomes from before the latest snapshot, which peers may not have compared yet. */
const BEFORE_SNAPSHOT = 64;
const HEADER_BYTES = 8;

/**
 * The outcomes of the latest commands, in memory and in a file, so that a replay can be compared with the first run.
 *
 * The file is written at each tick and never synced, which keeps it off the commit path. Whatever is missing or damaged
 * in it is unknown, and so is not compared.
 */
export class OutcomeLog {
  readonly recent = new RecentValues(COMMANDS_MAX);
  readonly #fs: FileSystem;
  readonly #path: string;
  /** Undefined: the next write replaces the file. */
  #file: File | undefined;
  #fileBytes = 0;
  #changedFrom = Number.POSITIVE_INFINITY;
  #isCleared = false;
  #writing: Promise<void> | undefined;

  constructor(fs: FileSystem, dir: string) {
    this.#fs = fs;
    this.#path = `${dir}/${OUTCOMES_FILE}`;
  }

  async load(): Promise<void> {
    const chunks: Uint8Array[] = [];
    try {
      for await (const chunk of readRange(this.#fs, this.#path, 0, Number.POSITIVE_INFINITY)) chunks.push(chunk);
    } catch {
      // The file may be missing.
    }
    for (const { from, outcomes } of decodeRecords(Buffer.concat(chunks))) {
      for (let at = 0; at < outcomes.length; at += 4) this.recent.set(from + at / 4, readU32LE(outcomes, at));
    }
  }

  record(index: number, outcome: number): void {
    this.recent.set(index, outcome);
    if (index < this.#changedFrom) this.#changedFrom = index;
  }

  /** Another member's state has replaced the one that these outcomes led to. */
  clear(): void {
    this.recent.clear();
    this.#isCleared = true;
  }

  /** Starts to write what has changed. @param snapshotCommands the last command of the latest snapshot */
  flush(snapshotCommands: number): void {
    if (this.#writing !== undefined || (this.#changedFrom > this.recent.last && !this.#isCleared)) return;
    this.#writing = this.#write(Math.max(this.recent.first, snapshotCommands - BEFORE_SNAPSHOT))
      .catch(() => this.#closeFile())
      .finally(() => {
        this.#writing = undefined;
      });
  }

  async #write(neededFrom: number): Promise<void> {
    const { first, last } = this.recent;
    // At most a quarter of the file is still needed.
    const isMostlyOld = this.#fileBytes > 16 * Math.max(last - neededFrom, BEFORE_SNAPSHOT);
    const replaces = this.#file === undefined || this.#isCleared || isMostlyOld;
    const from = Math.min(replaces ? neededFrom : Math.max(first, this.#changedFrom), last + 1);
    const record = encodeRecord({ kind: 'outcomes', from, outcomes: this.recent.bytes(from, last) });
    this.#changedFrom = Number.POSITIVE_INFINITY;
    this.#isCleared = false;
    if (replaces) {
      await this.#closeFile();
      await discard(this.#fs, this.#path);
      this.#file = await this.#fs.open(this.#path, 'create');
      this.#fileBytes = 0;
    }
    await this.#file!.write([record], this.#fileBytes);
    this.#fileBytes += record.length;
  }

  async #closeFile(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    await file?.close().catch(() => {});
  }

  async close(snapshotCommands: number): Promise<void> {
    await this.#writing;
    this.flush(snapshotCommands);
    await this.#writing;
    await this.#closeFile();
  }
}

export function encodeRecord(outcomes: Outcomes): Uint8Array {
  const message = encodeMessage(outcomes);
  const record = new Uint8Array(HEADER_BYTES + message.length);
  writeU32LE(record, 0, message.length);
  writeU32LE(record, 4, crc32c(message));
  record.set(message, HEADER_BYTES);
  return record;
}

/** The records up to the first one that is incomplete or damaged. */
export function* decodeRecords(bytes: Uint8Array): Generator<Outcomes> {
  for (let at = 0; at + HEADER_BYTES <= bytes.length;) {
    const end = at + HEADER_BYTES + readU32LE(bytes, at);
    const body = bytes.subarray(at + HEADER_BYTES, end);
    const message = end <= bytes.length && crc32c(body) === readU32LE(bytes, at + 4) ? decodeMessage(body) : undefined;
    if (message?.kind !== 'outcomes') return;
    yield message;
    at = end;
  }
}
