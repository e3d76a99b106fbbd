import type { Stats } from 'node:fs';
import { fs } from './builtin-module.js';
import { checkBuffer, checkBuffers, checkOffset } from './file-arguments.js';
import type { File } from './file-system.js';
import { fromNodeError, IoError, ioError } from './io-error.js';
import type { ReadThreads } from './read-threads.js';

const IOV_MAX = 1024;

/** An open file of `nodeFileSystem`. Continues short reads and writes, so callers see a full result or an error. */
export class NodeFile implements File {
  readonly path: string;
  #fd: number;
  readonly #syncsWrites: boolean;

  /** With `syncsWrites`, an fdatasync after each write emulates O_DSYNC. */
  constructor(path: string, fd: number, syncsWrites: boolean) {
    this.path = path;
    this.#fd = fd;
    this.#syncsWrites = syncsWrites;
  }

  read(buffer: Uint8Array, position: number, threads?: ReadThreads): Promise<number> {
    const fd = this.#open('read');
    checkBuffer(buffer, 'read', this.path);
    checkOffset(position, 'read', this.path);
    const { length } = buffer;
    return new Promise((resolve, reject) => {
      let done = 0;
      const next = (): void => {
        fs.read(fd, buffer, done, length - done, position + done, (error, count) => {
          if (error && !isInterrupted(error)) return reject(fromNodeError(error, 'read', this.path));
          if (buffer.length !== length) return reject(detachedBuffer('read', this.path));
          if (error) return next();
          done += count;
          if (count === 0 || done === length) resolve(done);
          else next();
        });
      };
      const afterThreads = (count: number): void => {
        done = count;
        if (buffer.length !== length) reject(detachedBuffer('read', this.path));
        else if (done === length) resolve(done);
        else next();
      };
      if (length === 0) resolve(0);
      else if (threads === undefined || !threads.read(fd, buffer, position, afterThreads)) next();
    });
  }

  readSync(buffer: Uint8Array, position: number): number {
    const fd = this.#open('read');
    checkBuffer(buffer, 'read', this.path);
    checkOffset(position, 'read', this.path);
    try {
      let done = 0;
      while (done < buffer.length) {
        const count = readOnceSync(fd, buffer, done, position + done);
        if (count === 0) break;
        done += count;
      }
      return done;
    } catch (error) {
      throw fromNodeError(error, 'read', this.path);
    }
  }

  write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    const written = this.#write(buffers, position);
    return this.#syncsWrites ? written.then(() => this.datasync()) : written;
  }

  #write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    const fd = this.#open('write');
    checkBuffers(buffers, 'write', this.path);
    checkOffset(position, 'write', this.path);
    let end = position;
    for (const buffer of buffers) end += buffer.length;
    return new Promise((resolve, reject) => {
      let rest = buffers;
      let at = position;
      const done = (error: Error | null, count: number): void => {
        if (error) {
          reject(fromNodeError(error, 'write', this.path));
          return;
        }
        at += count;
        rest = without(rest, count);
        if (rest.length > 0) {
          if (count === 0) reject(nothingWritten(this.path));
          else next();
        } else if (at === end) resolve();
        else reject(detachedBuffer('write', this.path));
      };
      const next = (): void => {
        if (rest.length === 1) fs.write(fd, rest[0]!, 0, rest[0]!.length, at, done);
        else fs.writev(fd, rest.length > IOV_MAX ? rest.slice(0, IOV_MAX) : rest, at, done);
      };
      rest = without(rest, 0);
      if (rest.length === 0) resolve();
      else next();
    });
  }

  writeSync(buffer: Uint8Array, position: number): void {
    const fd = this.#open('write');
    checkBuffer(buffer, 'write', this.path);
    checkOffset(position, 'write', this.path);
    try {
      let done = 0;
      while (done < buffer.length) {
        const count = fs.writeSync(fd, buffer, done, buffer.length - done, position + done);
        if (count === 0) throw nothingWritten(this.path);
        done += count;
      }
    } catch (error) {
      throw fromNodeError(error, 'write', this.path);
    }
    if (this.#syncsWrites) this.datasyncSync();
  }

  datasync(): Promise<void> {
    const fd = this.#open('sync');
    return new Promise((resolve, reject) => {
      fs.fdatasync(fd, (error) => (error ? reject(fromNodeError(error, 'sync', this.path)) : resolve()));
    });
  }

  datasyncSync(): void {
    const fd = this.#open('sync');
    try {
      fs.fdatasyncSync(fd);
    } catch (error) {
      throw fromNodeError(error, 'sync', this.path);
    }
  }

  truncate(sizeBytes: number): Promise<void> {
    const fd = this.#open('truncate');
    checkOffset(sizeBytes, 'truncate', this.path);
    return new Promise((resolve, reject) => {
      fs.ftruncate(fd, sizeBytes, (error) => (error ? reject(fromNodeError(error, 'truncate', this.path)) : resolve()));
    });
  }

  sizeSync(): number {
    return this.#statSync().size;
  }

  modifiedMsSync(): number {
    return this.#statSync().mtimeMs;
  }

  #statSync(): Stats {
    const fd = this.#open('stat');
    try {
      return fs.fstatSync(fd);
    } catch (error) {
      throw fromNodeError(error, 'stat', this.path);
    }
  }

  close(): Promise<void> {
    const fd = this.#take();
    if (fd === undefined) return Promise.resolve();
    return new Promise((resolve, reject) => {
      fs.close(fd, (error) => (error ? reject(fromNodeError(error, 'close', this.path)) : resolve()));
    });
  }

  closeSync(): void {
    const fd = this.#take();
    if (fd === undefined) return;
    try {
      fs.closeSync(fd);
    } catch (error) {
      throw fromNodeError(error, 'close', this.path);
    }
  }

  /** Returns the descriptor, or throws after `close`, when its number may belong to another file. */
  #open(action: string): number {
    if (this.#fd < 0) throw ioError('IO_CLOSED', action, this.path);
    return this.#fd;
  }

  #take(): number | undefined {
    const fd = this.#fd;
    this.#fd = -1;
    return fd < 0 ? undefined : fd;
  }
}

/** Reads on network and FUSE file systems can fail with EINTR. libuv retries the other calls itself. */
const isInterrupted = (error: unknown): boolean => (error as NodeJS.ErrnoException).code === 'EINTR';

function readOnceSync(fd: number, buffer: Uint8Array, offset: number, position: number): number {
  for (;;) {
    try {
      return fs.readSync(fd, buffer, offset, buffer.length - offset, position);
    } catch (error) {
      if (!isInterrupted(error)) throw error;
    }
  }
}

/** A buffer was transferred, or enqueued in a byte stream, during the operation. */
const detachedBuffer = (action: string, path: string): IoError =>
  new IoError('IO_INVALID_ARGUMENT', `Cannot ${action} ${path}: a buffer was detached during the operation`, {
    path,
  });

/** Retrying a zero-length write could loop forever. */
const nothingWritten = (path: string): IoError =>
  ioError('IO_FAILED', 'write', path, new Error('the file system wrote 0 bytes without an error'));

/** Returns `buffers` without the first `count` bytes and without leading empty buffers. */
function without(buffers: readonly Uint8Array[], count: number): readonly Uint8Array[] {
  let left = count;
  let index = 0;
  while (index < buffers.length && left >= buffers[index]!.length) left -= buffers[index++]!.length;
  if (index === buffers.length) return [];
  if (left === 0) return index === 0 ? buffers : buffers.slice(index);
  return [buffers[index]!.subarray(left), ...buffers.slice(index + 1)];
}
