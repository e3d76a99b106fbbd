// The file `IDENTITY` beside the log (docs/formats/raft-identity.md). It is no record of the log, because releases that
// do not know it must still open the directory.
import { crc32c, type FileSystem, IoError, PLAINTEXT, rekeyFile, requireKeys } from 'nori-io';
import { corruptState, RaftError } from '../errors.js';
import { isObject, isRecord, parseJson, type ReplicaRecord } from '../multi/identity/identity-format.js';
import type { IdentityStore } from '../multi/identity/identity-ports.js';
import { asRaftError } from './storage-error.js';

const FORMAT = 1;
const CHECKSUM_LINE_BYTES = 9;
const DELETE_FILE = 'delete the file: the node then trusts the peers that it meets next.';

const checksumLine = (body: Uint8Array): string => `${crc32c(body).toString(16).padStart(8, '0')}\n`;

export class IdentityFile implements IdentityStore {
  readonly incarnation: string;
  readonly #fs: FileSystem;
  readonly #dir: string;
  readonly #path: string;
  readonly #temporary: string;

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
      const file = await fs.open(this.#path, 'read');
      try {
        const bytes = new Uint8Array(file.sizeSync());
        await file.read(bytes, 0);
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
    const encoder = new TextEncoder();
    const body = encoder.encode(`${JSON.stringify({ format: FORMAT, incarnation: this.incarnation, records })}\n`);
    try {
      if ((await fs.stat(this.#temporary)) !== undefined) await fs.unlink(this.#temporary);
      const file = await fs.open(this.#temporary, 'create');
      try {
        await file.write([encoder.encode(checksumLine(body)), body], 0);
        await file.datasync();
      } finally {
        await file.close();
      }
      await fs.rename(this.#temporary, this.#path);
      await fs.syncDir(this.#dir);
    } catch (error) {
      throw converted(error);
    }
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
    const damaged = (offset: number, what: string) =>
      corruptState(`${this.#path} is damaged at offset ${offset}: ${what}.`, `Restore it, or ${DELETE_FILE}`);
    const body = bytes.subarray(CHECKSUM_LINE_BYTES);
    const line = new TextDecoder().decode(bytes.subarray(0, CHECKSUM_LINE_BYTES));
    if (line !== checksumLine(body)) throw damaged(0, 'its checksum does not match');
    const content = parseJson(body);
    if (!isObject(content)) throw damaged(CHECKSUM_LINE_BYTES, 'it has no JSON object');
    const { format, incarnation, records } = content;
    if (format !== FORMAT) {
      throw new RaftError('RAFT_UNSUPPORTED_FORMAT', `${this.#path} has format ${format}, not ${FORMAT}. Upgrade.`);
    }
    if (!Array.isArray(records) || !records.every(isRecord))
      throw damaged(CHECKSUM_LINE_BYTES, 'a record is malformed');
    // The file may have outlived its log.
    return incarnation === this.incarnation ? records : [];
  }
}

function converted(cause: unknown): RaftError {
  const error = asRaftError(cause);
  const code = cause instanceof IoError ? cause.code : undefined;
  if (code === 'IO_KEY_MISSING')
    return new RaftError('RAFT_KEY_MISSING', `${error.message} Or ${DELETE_FILE}`, 0, cause);
  if (code === 'IO_NO_SPACE' || code === 'IO_TOO_MANY_FILES')
    return new RaftError('RAFT_NO_SPACE', error.message, 0, cause);
  return error;
}
