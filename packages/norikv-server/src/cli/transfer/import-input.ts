import { createCipheriv, createDecipheriv, randomBytes, randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { InputError } from '../../backup/transfer/input-error.js';
import { CommandFailure } from '../failure.js';
import { quoted } from '../output.js';
import { tempDirFailure } from './temp-dir.js';

const READ_BYTES = 1024 * 1024;
/** Small enough that the text and the rows of a chunk die young. */
const CHUNK_BYTES = 32 * 1024;
const SPOOL_CIPHER = 'aes-256-ctr';
/** Each key encrypts one stream, so the counter can start at zero. */
const SPOOL_COUNTER = Buffer.alloc(16);

/**
 * Reads without read-ahead, because a pending read of a pipe would keep the process from exiting.
 * @param length reads so many bytes from the start. Default: from the current position to the end.
 */
async function* chunksOf(file: FileHandle, length?: number): AsyncGenerator<Uint8Array> {
  const buffer = Buffer.allocUnsafe(READ_BYTES);
  for (let at = 0; at !== length;) {
    const wanted = Math.min(READ_BYTES, (length ?? Number.POSITIVE_INFINITY) - at);
    const { bytesRead } = await file.read(buffer, 0, wanted, length === undefined ? null : at);
    if (bytesRead === 0) return;
    at += bytesRead;
    for (let start = 0; start < bytesRead; start += CHUNK_BYTES) {
      yield buffer.subarray(start, Math.min(start + CHUNK_BYTES, bytesRead));
    }
  }
}

/**
 * A temporary copy of a stream. The file has no name once it is open, so not even a killed process leaves it behind.
 * Its blocks stay on the disk, so it is encrypted with a key that is never stored.
 */
class Spool {
  readonly #file: FileHandle;
  readonly #key = randomBytes(32);
  readonly #cipher = createCipheriv(SPOOL_CIPHER, this.#key, SPOOL_COUNTER);

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  static async open(dir: string): Promise<Spool> {
    const path = join(dir, `norikv-import-${randomUUID()}`);
    const file = await open(path, 'wx+', 0o600);
    await unlink(path);
    return new Spool(file);
  }

  append(chunk: Uint8Array): Promise<void> {
    return this.#file.appendFile(this.#cipher.update(chunk));
  }

  async *read(length: number): AsyncGenerator<Uint8Array> {
    const decipher = createDecipheriv(SPOOL_CIPHER, this.#key, SPOOL_COUNTER);
    for await (const chunk of chunksOf(this.#file, length)) yield decipher.update(chunk);
  }

  close(): Promise<void> {
    return this.#file.close();
  }
}

/**
 * The input of an import, which is read twice: to validate it, and to write it. A regular file is read again through
 * the same descriptor. Stdin and pipes are copied to a temporary file during the first pass.
 */
export class ImportInput {
  /** The length of the first pass so far. */
  bytes = 0;
  /** Undefined: stdin. */
  readonly #file: FileHandle | undefined;
  readonly #isRegular: boolean;
  #spool: Spool | undefined;

  private constructor(file: FileHandle | undefined, { isRegular }: { readonly isRegular: boolean }) {
    this.#file = file;
    this.#isRegular = isRegular;
  }

  /** @param path `-` for stdin @throws CommandFailure, InputError */
  static async open(path: string): Promise<ImportInput> {
    if (path === '-') return new ImportInput(undefined, { isRegular: false });
    const notFile = (what: string): InputError =>
      new InputError(
        `this is ${what}, not a file. For the keys of a backup, use ` +
          `\`norikv export --from ${quoted(path)} | norikv import -\``,
      );
    if (/^s3:\/\//i.test(path)) throw notFile('a URL');
    const file = await open(path).catch((error: Error) => {
      throw new CommandFailure('INPUT_UNREADABLE', `Cannot open the input (${error.message}).`);
    });
    const stats = await file.stat();
    if (!stats.isDirectory()) return new ImportInput(file, { isRegular: stats.isFile() });
    await file.close();
    throw notFile('a directory');
  }

  /** @param tempDir where to copy input that cannot be read again. Undefined: there will be no second pass. */
  async *firstPass(tempDir: string | undefined): AsyncGenerator<Uint8Array> {
    const fail = (error: unknown): never => {
      throw tempDirFailure(tempDir!, error);
    };
    if (tempDir !== undefined && !this.#isRegular) this.#spool = await Spool.open(tempDir).catch(fail);
    const chunks: AsyncIterable<Uint8Array> = this.#file === undefined ? process.stdin : chunksOf(this.#file);
    for await (const chunk of chunks) {
      await this.#spool?.append(chunk).catch(fail);
      this.bytes += chunk.length;
      yield chunk;
    }
  }

  /** Leaves out what was appended to the file after the first pass. */
  secondPass(): AsyncGenerator<Uint8Array> {
    return this.#spool?.read(this.bytes) ?? chunksOf(this.#file!, this.bytes);
  }

  async close(): Promise<void> {
    await this.#spool?.close();
    await this.#file?.close();
  }
}
