// The file `IDENTITY` beside the log (docs/formats/raft-identity.md). It is no record of the log, because releases that
// do not know it must still open the directory.
import { crc32c, type FileSystem, IoError, PLAINTEXT, rekeyFile, requireKeys } from 'nori-io';
import { corruptState, RaftError } from '../errors.js';
import { isObject, isRecord, parseJson, type ReplicaRecord } from '../multi/identity/identity-format.js';
import type { IdentityStore } from '../multi/identity/identity-ports.js';
import { asRaftError } from './storage-error.js';

const FORMAT = 1;
const CHECKSUM_LINE_BYTES = 9;
const LINE_FEED = 10;
/** A smaller file is replaced for each change, and so never has a torn end. */
const APPEND_FROM_BYTES = 4096;
const DELETE_FILE = 'delete the file: the node then trusts the peers that it meets next.';

const checksumLine = (body: Uint8Array): string => `${crc32c(body).toString(16).padStart(8, '0')}\n`;

/** The body of the batch at `offset`, if its checksum matches. */
function bodyAt(bytes: Uint8Array, offset: number): Uint8Array | undefined {
  const start = offset + CHECKSUM_LINE_BYTES;
  if (bytes[start - 1] !== LINE_FEED) return undefined;
  const body = bytes.subarray(start, bytes.indexOf(LINE_FEED, start) + 1 || bytes.length);
  return new TextDecoder().decode(bytes.subarray(offset, start)) === checksumLine(body) ? body : undefined;
}

/** Changes are appended until the file has doubled, so the bytes written are proportional to the changes. */
export class IdentityFile implements IdentityStore {
  readonly incarnation: string;
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #path: string;
  readonly #temporary: string;
  /** Stays open, because an encrypted file takes writes only through the handle that created it. */
  #file: Awaited<ReturnType<FileSystem['open']>> | undefined;
  #savedBytes = 0;
  #sizeBytes = 0;

  constructor(fs: FileSystem, dir: string, incarnation: string) {
    this.incarnation = incarnation;
    this.#fs = fs;
    this.#dir = dir;
    this.#path = `${dir}/IDENTITY`;
    this.#temporary = `${this.#path}.tmp`;
  }

  async load(): ReturnType<IdentityStore['load']> {
    const fs = this.#fs;
    try {
      if ((await fs.stat(this.#path)) === undefined) return { records: [], hasOldKey: false };
      // The last process may have ended between the rename and its sync.
      await fs.syncDir(this.#dir);
      await requireKeys(fs, [this.#path]);
      const file = await fs.open(this.#path, 'write');
      try {
        const bytes = new Uint8Array(file.sizeSync());
        await file.read(bytes, 0);
        // Or between an append and its sync.
        if (bytes.length > APPEND_FROM_BYTES) await file.datasync();
        const hasOldKey = (file.encryption?.keyId ?? PLAINTEXT) !== (fs.encryption?.keys.currentId ?? PLAINTEXT);
        return { records: this.#decode(bytes), hasOldKey };
      } finally {
        await file.close();
      }
    } catch (error) {
      throw converted(error);
    }
  }

  async save(records: readonly ReplicaRecord[]): Promise<void> {
    const fs = this.#fs;
    await this.close();
    try {
      if ((await fs.stat(this.#temporary)) !== undefined) await fs.unlink(this.#temporary);
      this.#file = await fs.open(this.#temporary, 'create');
      await this.#writeBatch(records, 0);
      this.#savedBytes = this.#sizeBytes;
      if (this.#savedBytes < APPEND_FROM_BYTES) await this.close();
      await fs.rename(this.#temporary, this.#path);
      await fs.syncDir(this.#dir);
    } catch (error) {
      await this.close();
      throw converted(error);
    }
  }

  get canAppend(): boolean {
    return this.#file !== undefined && this.#sizeBytes < 2 * this.#savedBytes;
  }

  async append(records: readonly ReplicaRecord[]): Promise<void> {
    try {
      await this.#writeBatch(records, this.#sizeBytes);
    } catch (error) {
      await this.close();
      throw converted(error);
    }
  }

  async close(): Promise<void> {
    const file = this.#file;
    this.#file = undefined;
    // Each write was synced, or has reported its own error.
    await file?.close().catch(() => {});
  }

  async #writeBatch(records: readonly ReplicaRecord[], offset: number): Promise<void> {
    const encoder = new TextEncoder();
    const body = encoder.encode(`${JSON.stringify({ format: FORMAT, incarnation: this.incarnation, records })}\n`);
    await this.#file!.write([encoder.encode(checksumLine(body)), body], offset);
    await this.#file!.datasync();
    this.#sizeBytes = offset + CHECKSUM_LINE_BYTES + body.length;
  }

  /** Rewrites the file under the current key. On a full disk, that is left to the user of `load`. */
  async rekey(): Promise<void> {
    const fs = this.#fs;
    try {
      if ((await fs.stat(this.#path)) === undefined) return;
      if (await rekeyFile(fs, this.#path, this.#temporary)) await fs.syncDir(this.#dir);
    } catch (cause) {
      const error = converted(cause);
      if (error.code !== 'RAFT_NO_SPACE') throw error;
    }
  }

  #decode(bytes: Uint8Array): readonly ReplicaRecord[] {
    const batches = [];
    let end = 0;
    for (let body = bodyAt(bytes, 0); body !== undefined; body = bodyAt(bytes, end)) {
      batches.push(this.#decodeBatch(body, end + CHECKSUM_LINE_BYTES));
      end += CHECKSUM_LINE_BYTES + body.length;
    }
    // A crash can tear only the last append.
    if (end === 0 || bytes.subarray(end).some((_, i) => bodyAt(bytes, end + i)))
      throw this.#damaged(end, 'its checksum does not match');
    return batches.flat();
  }

  #damaged(offset: number, what: string): RaftError {
    return corruptState(`${this.#path} is damaged at offset ${offset}: ${what}.`, `Restore it, or ${DELETE_FILE}`);
  }

  #decodeBatch(body: Uint8Array, offset: number): readonly ReplicaRecord[] {
    const content = parseJson(body);
    if (!isObject(content)) throw this.#damaged(offset, 'it has no JSON object');
    const { format, incarnation, records } = content;
    if (format !== FORMAT) {
      throw new RaftError('RAFT_UNSUPPORTED_FORMAT', `${this.#path} has format ${format}, not ${FORMAT}. Upgrade.`);
    }
    if (!Array.isArray(records) || !records.every(isRecord)) throw this.#damaged(offset, 'a record is malformed');
    // The file may have outlived its log.
    return incarnation === this.incarnation ? records : [];
  }
}

function converted(cause: unknown): RaftError {
  const error = asRaftError(cause);
  const code = cause instanceof IoError ? cause.code : undefined;
  if (code === 'IO_KEY_MISSING')
    return new RaftError('RAFT_KEY_MISSING', `${error.message} Or ${DELETE_FILE}`, 0, cause);
  if (code === 'IO_NO_SPACE' || code === 'IO_TOO_MANY_FILES' || (cause instanceof IoError && cause.isBusy))
    return new RaftError('RAFT_NO_SPACE', error.message, 0, cause);
  return error;
}
