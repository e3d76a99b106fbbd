import { builtinModule } from '../builtin-module.js';
import { checkBuffer, checkBuffers, checkOffset } from '../file-arguments.js';
import type { File, FileEncryption, FileStat, FileSystem, OpenMode } from '../file-system.js';
import { IoError } from '../io-error.js';
import type { ReadThreads } from '../read-threads.js';
import { freeOutput } from './cipher-output.js';
import { correctHeader, decodeHeader, encodeHeader, HEADER_BYTES, hexOf, SALT_BYTES } from './header.js';
import { KeyStream } from './key-stream.js';
import { readStart } from './key-usage.js';
import { type EncryptionKeys, Keyring, PLAINTEXT } from './keyring.js';

const CHUNK_BYTES = 1024 * 1024;
let zeros: Uint8Array | undefined;

/**
 * Wraps `fs` so that new files are encrypted with the first key, and files are read with the key that their header
 * names. A file without a header is read as plaintext. Offsets and sizes do not include the header.
 *
 * No salt and offset ever encrypt two bytes. A file can be written only while the handle that chose its salt is open,
 * and only past all earlier writes, including failed ones. Copies of a directory therefore cannot diverge under one
 * salt. Bytes that were never written read as noise instead of zeros.
 *
 * Opening throws `IO_KEY_MISSING`, or `IO_CORRUPT` for a damaged header. A refused write throws `IO_INVALID_ARGUMENT`.
 * If `fs` is encrypted already, `keys` replace its keys.
 */
export function encryptedFileSystem(fs: FileSystem, keys: EncryptionKeys): FileSystem {
  return layerOver(baseFileSystem(fs), Keyring.from(keys), { corrects: false });
}

/**
 * For repair tools: like `fs`, but it also reads a file whose encryption header is damaged, if the header can be
 * reconstructed. Such a file has `encryption.isCorrected`, and stays damaged on disk. Without keys, the result is `fs`.
 */
export function withCorrectedHeaders(fs: FileSystem): FileSystem {
  return fs.encryption === undefined ? fs : layerOver(fs.encryption.base, fs.encryption.keys, { corrects: true });
}

function layerOver(base: FileSystem, keys: Keyring, { corrects }: { readonly corrects: boolean }): FileSystem {
  const layer: Layer = { keys, writable: new Map() };
  const encrypts = layer.keys.current !== undefined;

  const existing = (file: File, start: Uint8Array, mode: OpenMode): File => {
    const { path } = file;
    const stored = decodeHeader(start, path, keys);
    const corrected =
      corrects && mode === 'read' && typeof stored === 'string' ? correctHeader(start, path, keys) : undefined;
    const header = corrected ?? stored;
    if (header === 'damaged') {
      throw new IoError('IO_CORRUPT', `The encryption header of ${path} is damaged at offset 0`, { path });
    }
    if (header === 'plaintext') return mode === 'read' || !encrypts ? file : new LayerFile(layer, file, 0);
    if (header === 'torn') return new LayerFile(layer, file, HEADER_BYTES);
    const salt = hexOf(header.salt);
    const key = layer.keys.require(header.keyId, path);
    const stream = layer.writable.get(salt) ?? new KeyStream(key, header.salt);
    return new LayerFile(layer, file, HEADER_BYTES, salt, stream, corrected !== undefined);
  };

  return {
    encryption: { keys: layer.keys, base },

    async open(path: string, mode: OpenMode, permissions?: number): Promise<File> {
      const file = await base.open(path, mode, permissions);
      try {
        if (mode !== 'create') {
          const start = new Uint8Array(HEADER_BYTES);
          return existing(file, start.subarray(0, await file.read(start, 0)), mode);
        }
        if (!encrypts) return file;
        const created = new LayerFile(layer, file, HEADER_BYTES);
        await created.reset();
        return created;
      } catch (error) {
        await file.close().catch(() => {});
        if (mode === 'create') await base.unlink(path).catch(() => {});
        throw error;
      }
    },

    openSync(path: string, mode: OpenMode): File {
      const file = base.openSync(path, mode);
      // A file cannot be removed synchronously, so its header waits for the first write, whose caller cleans up.
      if (mode === 'create') return encrypts ? LayerFile.withDeferredHeader(layer, file) : file;
      try {
        const start = new Uint8Array(HEADER_BYTES);
        return existing(file, start.subarray(0, file.readSync(start, 0)), mode);
      } catch (error) {
        file.closeSync();
        throw error;
      }
    },

    async stat(path: string): Promise<FileStat | undefined> {
      const found = await base.stat(path);
      if (found?.kind !== 'file') return found;
      // An unreadable file still exists, and opening it reports the failure.
      const start = await readStart(base, path).catch(() => undefined);
      if (start === undefined || decodeHeader(start.bytes, path, layer.keys) === 'plaintext') return found;
      return { kind: 'file', sizeBytes: Math.max(0, start.sizeBytes - HEADER_BYTES) };
    },

    readdir: (path) => base.readdir(path),
    mkdir: (path, mode) => base.mkdir(path, mode),
    rename: (from, to) => base.rename(from, to),
    unlink: (path) => base.unlink(path),
    ...(base.rmdir && { rmdir: (path: string) => base.rmdir!(path) }),
    link: (from, path) => base.link(from, path),
    syncDir: (path) => base.syncDir(path),
    freeBytes: (path) => base.freeBytes(path),
    lock: (path) => base.lock(path),
  };
}

/** The file system below the encryption of `fs`, or `fs` itself if it has none. */
export function baseFileSystem(fs: FileSystem): FileSystem {
  return fs.encryption?.base ?? fs;
}

interface Layer {
  readonly keys: Keyring;
  /** By salt: the key streams that may encrypt. All handles of a file share one, and with it the used offsets. */
  readonly writable: Map<string, KeyStream>;
}

/** An encrypted file. Without a key stream, it is a torn or plaintext file, which takes no new data. */
class LayerFile implements File, FileEncryption {
  readonly path: string;
  readonly isCorrected: boolean;
  readonly modifiedMsSync?: () => number;
  readonly #layer: Layer;
  readonly #file: File;
  #headerBytes: number;
  #salt: string;
  #stream: KeyStream | undefined;
  /** True if this handle chose the salt. */
  #isOwner = false;
  #isHeaderDeferred = false;

  constructor(layer: Layer, file: File, headerBytes: number, salt = '', stream?: KeyStream, isCorrected = false) {
    this.path = file.path;
    this.isCorrected = isCorrected;
    this.#layer = layer;
    this.#file = file;
    this.#headerBytes = headerBytes;
    this.#salt = salt;
    this.#stream = stream;
    if (file.modifiedMsSync) this.modifiedMsSync = () => file.modifiedMsSync!();
  }

  static withDeferredHeader(layer: Layer, file: File): LayerFile {
    const created = new LayerFile(layer, file, HEADER_BYTES);
    created.#isHeaderDeferred = true;
    return created;
  }

  get encryption(): FileEncryption {
    return this;
  }

  get keyId(): string {
    return this.#isHeaderDeferred ? this.#layer.keys.currentId : (this.#stream?.keyId ?? PLAINTEXT);
  }

  async read(buffer: Uint8Array, position: number, threads?: ReadThreads): Promise<number> {
    return this.#decrypt(buffer, await this.#file.read(buffer, this.#stored(position, 'read'), threads), position);
  }

  readSync(buffer: Uint8Array, position: number): number {
    return this.#decrypt(buffer, this.#file.readSync(buffer, this.#stored(position, 'read')), position);
  }

  readStored(buffer: Uint8Array, position: number): Promise<number> {
    return this.#file.read(buffer, this.#stored(position, 'read'));
  }

  async write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    checkBuffers(buffers, 'write', this.path);
    const at = this.#stored(position, 'write');
    const slices = this.#encrypt(buffers, position);
    await this.#file.write(slices, at);
    for (const slice of slices) freeOutput(slice);
  }

  writeSync(buffer: Uint8Array, position: number): void {
    checkBuffer(buffer, 'write', this.path);
    let at = this.#stored(position, 'write');
    for (const slice of this.#encrypt([buffer], position)) {
      this.#file.writeSync(slice, at);
      at += slice.length;
      freeOutput(slice);
    }
  }

  async preallocate(position: number, bytes: number): Promise<void> {
    this.#writeDeferredHeader();
    zeros ??= new Uint8Array(CHUNK_BYTES);
    for (let done = 0; done < bytes; done += CHUNK_BYTES) {
      await this.#file.write([zeros.subarray(0, bytes - done)], this.#stored(position + done, 'write'));
    }
  }

  async rewrite(from: number, to: number): Promise<void> {
    const end = this.#stored(to, 'write');
    for (let at = from === 0 ? 0 : this.#stored(from, 'write'); at < end; at += CHUNK_BYTES) {
      const chunk = new Uint8Array(Math.min(CHUNK_BYTES, end - at));
      await this.#file.write([chunk.subarray(0, await this.#file.read(chunk, at))], at);
    }
  }

  async reset(): Promise<void> {
    const { header, adopt } = this.#newSalt();
    await this.#file.write([header], 0);
    adopt();
  }

  datasync(): Promise<void> {
    return this.#file.datasync();
  }

  datasyncSync(): void {
    this.#file.datasyncSync();
  }

  async truncate(sizeBytes: number): Promise<void> {
    this.#writeDeferredHeader();
    await this.#file.truncate(this.#stored(sizeBytes, 'truncate'));
  }

  sizeSync(): number {
    return Math.max(0, this.#file.sizeSync() - this.#headerBytes);
  }

  close(): Promise<void> {
    if (this.#isOwner) this.#layer.writable.delete(this.#salt);
    return this.#file.close();
  }

  closeSync(): void {
    if (this.#isOwner) this.#layer.writable.delete(this.#salt);
    this.#file.closeSync();
  }

  /** Retires the file's salt, and chooses another. The caller writes `header`, and then calls `adopt`. */
  #newSalt(): { readonly header: Uint8Array; readonly adopt: () => void } {
    const { keys, writable } = this.#layer;
    const key = keys.current ?? this.#refuse('there is no key for new data');
    writable.delete(this.#salt);
    const salt = builtinModule('node:crypto').randomBytes(SALT_BYTES);
    const adopt = (): void => {
      this.#salt = hexOf(salt);
      this.#stream = new KeyStream(key, salt);
      this.#headerBytes = HEADER_BYTES;
      this.#isOwner = true;
      this.#isHeaderDeferred = false;
      writable.set(this.#salt, this.#stream);
    };
    return { header: encodeHeader({ keyId: key.id, salt }), adopt };
  }

  #writeDeferredHeader(): void {
    if (!this.#isHeaderDeferred) return;
    const { header, adopt } = this.#newSalt();
    this.#file.writeSync(header, 0);
    adopt();
  }

  #encrypt(buffers: readonly Uint8Array[], position: number): Uint8Array[] {
    this.#writeDeferredHeader();
    const stream = this.#layer.writable.get(this.#salt);
    if (stream === undefined) {
      // A closed handle reports `IO_CLOSED` instead.
      this.#file.sizeSync();
      this.#refuse('with encryption, a file takes data only until its creator closes it. Write a new file');
    }
    return (
      stream.encrypt(buffers, position) ??
      this.#refuse(`offset ${position} is not past all earlier writes, and would reuse the file's key stream`)
    );
  }

  #decrypt(buffer: Uint8Array, count: number, position: number): number {
    // A file that was torn when it was opened stays empty, even if its writer has continued since.
    if (this.#stream === undefined) return this.#headerBytes === 0 ? count : 0;
    if (count > 0) this.#stream.decrypt(buffer, count, position);
    return count;
  }

  #stored(position: number, action: string): number {
    checkOffset(position, action, this.path);
    return position + this.#headerBytes;
  }

  #refuse(why: string): never {
    throw new IoError('IO_INVALID_ARGUMENT', `Cannot write ${this.path}: ${why}`, { path: this.path });
  }
}
