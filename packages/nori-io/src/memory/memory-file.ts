import { checkBuffer, checkBuffers, checkOffset } from '../file-arguments.js';
import type { File, OpenMode } from '../file-system.js';
import { type IoErrorCode, ioError } from '../io-error.js';
import type { FaultRule } from './faults.js';
import { MEMORY_PAGE_BYTES, type MemoryInode } from './memory-inode.js';
import type { OperationKind } from './operations.js';

export interface MemoryHost {
  /** Counts an operation and calls the hook. */
  begin(kind: OperationKind, path: string, offset?: number, length?: number): Promise<void> | undefined;
  /** Calls the hook for asynchronous reads. */
  beginRead(path: string): void | Promise<void>;
  /** Returns the fault rule that fails this operation, if any. */
  fault(kind: OperationKind, path: string): FaultRule | undefined;
  /** Unused capacity in bytes. */
  free(): number;
  wrote(bytes: number): void;
  /** True if only a handle with write access can be synced. */
  readonly syncNeedsWriting: boolean;
}

/**
 * An open file of a `MemoryFileSystem`. Asynchronous methods take effect when called, unless the `onOperation` or
 * `onRead` hook delays them, and complete in a microtask.
 */
export class MemoryFile implements File {
  readonly path: string;
  readonly #host: MemoryHost;
  /** Normalized path at the time of opening, for hooks and rules. */
  readonly #key: string;
  readonly #inode: MemoryInode;
  readonly #mode: OpenMode;
  readonly #onClose: () => void;
  #closed = false;

  constructor(host: MemoryHost, path: string, key: string, inode: MemoryInode, mode: OpenMode, onClose: () => void) {
    this.#onClose = onClose;
    this.#host = host;
    this.path = path;
    this.#key = key;
    this.#inode = inode;
    this.#mode = mode;
  }

  async read(buffer: Uint8Array, position: number): Promise<number> {
    const held = this.#host.beginRead(this.#key);
    if (held) await held;
    return this.readSync(buffer, position);
  }

  readSync(buffer: Uint8Array, position: number): number {
    this.#check('read');
    checkBuffer(buffer, 'read', this.path);
    checkOffset(position, 'read', this.path);
    this.#host.begin('read', this.#key);
    this.#injectFault('read', 'read');
    return this.#inode.read(buffer, position);
  }

  async write(buffers: readonly Uint8Array[], position: number): Promise<void> {
    this.#check('write', 'writing');
    checkBuffers(buffers, 'write', this.path);
    checkOffset(position, 'write', this.path);
    let length = 0;
    for (const buffer of buffers) length += buffer.length;
    const held = this.#host.begin('write', this.#key, position, length);
    if (held) await held;
    this.#write(buffers, position, length);
    if (this.#mode !== 'write-through') return;
    const heldSync = this.#host.begin('datasync', this.#key);
    if (heldSync) await heldSync;
    this.#datasync(position, position + length);
  }

  writeSync(buffer: Uint8Array, position: number): void {
    this.#check('write', 'writing');
    checkBuffer(buffer, 'write', this.path);
    checkOffset(position, 'write', this.path);
    this.#host.begin('write', this.#key, position, buffer.length);
    this.#write([buffer], position, buffer.length);
    if (this.#mode !== 'write-through') return;
    this.#host.begin('datasync', this.#key);
    this.#datasync(position, position + buffer.length);
  }

  async datasync(): Promise<void> {
    this.#check('sync');
    const held = this.#host.begin('datasync', this.#key);
    if (held) await held;
    this.#datasync();
  }

  datasyncSync(): void {
    this.#check('sync');
    this.#host.begin('datasync', this.#key);
    this.#datasync();
  }

  async truncate(sizeBytes: number): Promise<void> {
    this.#check('truncate', 'writing');
    checkOffset(sizeBytes, 'truncate', this.path);
    const held = this.#host.begin('truncate', this.#key, sizeBytes);
    if (held) await held;
    this.#injectFault('truncate', 'truncate');
    this.#inode.truncate(sizeBytes);
  }

  sizeSync(): number {
    this.#check('stat');
    return this.#inode.sizeBytes;
  }

  async close(): Promise<void> {
    this.closeSync();
  }

  closeSync(): void {
    if (this.#closed) return;
    this.#closed = true;
    this.#onClose();
  }

  #write(buffers: readonly Uint8Array[], position: number, length: number): void {
    const rule = this.#host.fault('write', this.#key);
    const allowed = rule ? Math.floor(length * (rule.writtenFraction ?? 0)) : length;
    const fitting = Math.min(allowed, this.#fitting(position, length));
    let at = position;
    for (const buffer of buffers) {
      const part = buffer.subarray(0, Math.min(buffer.length, position + fitting - at));
      this.#inode.write(part, at);
      at += part.length;
    }
    this.#host.wrote(fitting);
    if (rule) throw injected(rule.code, 'write', this.path);
    if (fitting < length) throw ioError('IO_NO_SPACE', 'write', this.path);
  }

  /** Number of bytes of a write that fit on the disk. */
  #fitting(position: number, length: number): number {
    const allocated = this.#inode.allocatedBytes;
    if (position + length <= allocated) return length;
    const free = this.#host.free();
    const end = allocated + Math.floor(free / MEMORY_PAGE_BYTES) * MEMORY_PAGE_BYTES;
    return Math.max(0, Math.min(length, end - position));
  }

  /** Syncs the whole file, or the range of a write-through write. */
  #datasync(start = 0, end = Number.POSITIVE_INFINITY): void {
    const rule = this.#host.fault('datasync', this.#key);
    if (rule) {
      this.#inode.failDatasync(start, end);
      throw injected(rule.code, 'sync', this.path);
    }
    this.#inode.datasync(start, end);
  }

  #injectFault(kind: OperationKind, action: string): void {
    const rule = this.#host.fault(kind, this.#key);
    if (rule) throw injected(rule.code, action, this.path);
  }

  #check(action: string, access: 'writing' | 'reading' = 'reading'): void {
    if (this.#closed) throw ioError('IO_CLOSED', action, this.path);
    if (action === 'sync' && this.#mode === 'read' && this.#host.syncNeedsWriting) {
      throw ioError('IO_PERMISSION', action, this.path);
    }
    if (access === 'writing' && this.#mode === 'read') {
      throw ioError('IO_FAILED', action, this.path, new Error('the file was opened for reading only'));
    }
  }
}

/** The error of a fault rule. */
export function injected(code: IoErrorCode | undefined, action: string, path: string): Error {
  return ioError(code ?? 'IO_FAILED', action, path, new Error('injected'));
}
