import { posix } from 'node:path';
import { checkOptions } from '../check-options.js';
import { checkOpening } from '../file-arguments.js';
import type { DirectoryLock, File, FileStat, FileSystem, OpenMode } from '../file-system.js';
import { busyError, IoError, ioError } from '../io-error.js';
import type { LockHolder } from '../lock-holder.js';
import { type Fault, type FaultRule, FaultRules } from './faults.js';
import { injected, MemoryFile, type MemoryHost } from './memory-file.js';
import { MemoryInode, type RandomSource } from './memory-inode.js';
import { MemoryNames } from './memory-names.js';
import { type MemoryOperation, MUTATING_KINDS, type OperationKind } from './operations.js';
import { SharingRules } from './sharing-rules.js';

/** Options of a {@link MemoryFileSystem}. */
export interface MemoryFileSystemOptions {
  /** Capacity in bytes. Files occupy whole 4 KiB pages. Default: unlimited. */
  readonly capacityBytes?: number;
  /**
   * With `windows`, a read-only handle cannot be synced, a rename cannot replace an open file, and a deleted file keeps
   * its name, which cannot be used, until it is closed. Durability stays that of POSIX. Default: `posix`.
   */
  readonly platform?: 'posix' | 'windows';
}

/** Operation counters of a {@link MemoryFileSystem}. */
export interface MemoryStats {
  /** Operations by kind; kinds that did not occur are 0. */
  readonly operations: Readonly<Record<OperationKind, number>>;
  /** Total number of mutating operations. */
  readonly mutations: number;
  readonly bytesWritten: number;
}

const KINDS: readonly OperationKind[] = [...MUTATING_KINDS, 'open', 'read', 'readdir'];
const MUTATING: ReadonlySet<OperationKind> = new Set(MUTATING_KINDS);
const HOLDER: LockHolder = { pid: 0, hostname: 'memory', command: 'memory', sinceMs: 0 };

/**
 * An in-memory file system that simulates power failures and I/O errors.
 *
 * It gives POSIX durability and no more: data is durable after `datasync`, and a name after `syncDir` on its directory.
 * It is deterministic, and asynchronous methods complete in microtasks. {@link crash} and {@link kill} return a new
 * file system and leave this one usable.
 */
export class MemoryFileSystem implements FileSystem {
  /** The system whose rules apply. The results of {@link crash} and {@link kill} inherit it. */
  readonly platform: 'posix' | 'windows';
  /** Capacity in bytes; may be changed at any time. */
  capacityBytes: number;
  /**
   * Called before each mutating operation takes effect. The hook can call {@link crash} to capture that moment, or
   * throw to fail the operation. A returned promise delays the operation (asynchronous methods only).
   */
  onOperation: ((operation: MemoryOperation) => void | Promise<void>) | undefined;
  /** Called before each asynchronous `File.read`. A returned promise delays the read, which simulates a slow disk. */
  onRead: ((path: string) => void | Promise<void>) | undefined;
  #names = new MemoryNames();
  readonly #rules = new FaultRules();
  readonly #locks = new Set<string>();
  readonly #openFiles = new Map<MemoryInode, number>();
  readonly #counts = Object.fromEntries(KINDS.map((kind) => [kind, 0])) as Record<OperationKind, number>;
  #mutations = 0;
  #bytesWritten = 0;
  readonly #sharing: SharingRules | undefined;
  readonly #host: MemoryHost;

  constructor(options: MemoryFileSystemOptions = {}) {
    checkOptions('MemoryFileSystem', options, ['capacityBytes', 'platform']);
    this.capacityBytes = options.capacityBytes ?? Number.POSITIVE_INFINITY;
    this.platform = options.platform ?? 'posix';
    this.#sharing = this.platform === 'windows' ? new SharingRules() : undefined;
    this.#host = {
      begin: (kind, path, offset, length) => this.#begin(kind, path, offset, length),
      beginRead: (path) => this.onRead?.(path),
      fault: (kind, path) => this.#rules.match(kind, path),
      free: () => this.#free(),
      wrote: (bytes) => {
        this.#bytesWritten += bytes;
      },
      syncNeedsWriting: this.platform === 'windows',
    };
  }

  /**
   * Returns the state after a power failure now: all synced state, plus a random subset of the unsynced pages and
   * directory operations. Pages are 4 KiB, and some are torn at a sector boundary. `rng` also picks the survival rate
   * for each call: none, all, or something between. The result is fully durable and has no locks, hook, fault rules or
   * open files.
   */
  crash(rng: RandomSource): MemoryFileSystem {
    const severity = rng.next();
    const keep = severity < 0.15 ? 0 : severity > 0.85 ? 1 : rng.next();
    const found = new MemoryFileSystem({ capacityBytes: this.capacityBytes, platform: this.platform });
    found.#names = this.#names.crash(
      rng,
      keep,
      onceEach((inode) => inode.crash(rng, keep)),
    );
    return found;
  }

  /** Returns the state after a process crash: all data is visible, and unsynced data is still unsynced. */
  kill(): MemoryFileSystem {
    const found = new MemoryFileSystem({ capacityBytes: this.capacityBytes, platform: this.platform });
    found.#names = this.#names.clone(onceEach((inode) => inode.clone()));
    return found;
  }

  /**
   * A 16-digit hexadecimal hash of the outcome of the {@link crash} that created this file system, or undefined. It
   * covers the names, the file sizes and how much of each unsynced page survived, but not durable content. Equal
   * outcomes of the same crash point have equal fingerprints, so a test can count distinct outcomes.
   */
  get crashFingerprint(): string | undefined {
    return this.#names.crashFingerprint;
  }

  /**
   * Makes matching operations fail. As on Linux, data whose `datasync` failed stays readable, but is not durable until
   * it is rewritten.
   */
  inject(rule: FaultRule): Fault {
    return this.#rules.add(rule);
  }

  /** Operation and byte counters. */
  stats(): MemoryStats {
    return { operations: { ...this.#counts }, mutations: this.#mutations, bytesWritten: this.#bytesWritten };
  }

  async open(path: string, mode: OpenMode): Promise<File> {
    checkOpening(path, mode);
    if (mode === 'create') {
      const held = this.#begin('create', key(path));
      if (held) await held;
      return this.#create(path);
    }
    return this.#openExisting(path, mode);
  }

  openSync(path: string, mode: OpenMode): File {
    checkOpening(path, mode);
    if (mode !== 'create') return this.#openExisting(path, mode);
    this.#begin('create', key(path));
    return this.#create(path);
  }

  async readdir(path: string): Promise<string[]> {
    const name = key(path);
    this.#begin('readdir', name);
    this.#injectFault('readdir', name, 'list');
    if (this.#names.file(name)) throw ioError('IO_WRONG_KIND', 'list', path);
    if (!this.#names.isDirectory(name)) throw ioError('IO_NOT_FOUND', 'list', path);
    return this.#list(name);
  }

  async mkdir(path: string): Promise<void> {
    const name = key(path);
    await this.#begin('mkdir', name);
    this.#injectFault('mkdir', name, 'create directory');
    let at = '';
    for (const part of name.split('/').slice(1)) {
      at += `/${part}`;
      if (this.#names.file(at)) throw ioError(at === name ? 'IO_EXISTS' : 'IO_WRONG_KIND', 'create directory', path);
      if (at !== '/' && !this.#names.isDirectory(at)) this.#names.makeDirectory(at);
    }
  }

  async stat(path: string): Promise<FileStat | undefined> {
    const name = key(path);
    this.#sharing?.checkUsable(name, 'stat');
    const inode = this.#names.file(name);
    if (inode) return { kind: 'file', sizeBytes: inode.sizeBytes };
    return this.#names.isDirectory(name) ? { kind: 'directory', sizeBytes: 0 } : undefined;
  }

  async rename(from: string, to: string): Promise<void> {
    await this.#begin('rename', key(to));
    this.#injectFault('rename', key(to), 'rename');
    const inode = this.#existing(from, 'rename');
    this.#names.checkParent(key(to), 'rename');
    if (this.#names.isDirectory(key(to))) throw ioError('IO_WRONG_KIND', 'rename', from);
    if (this.#names.file(key(to)) === inode) return;
    this.#sharing?.rename(key(from), key(to));
    this.#names.rename(key(from), key(to), inode);
  }

  async unlink(path: string): Promise<void> {
    await this.#begin('unlink', key(path));
    this.#injectFault('unlink', key(path), 'remove');
    this.#existing(path, 'remove');
    this.#sharing?.unlink(key(path));
    this.#names.unlink(key(path));
  }

  /** Hooks, fault rules and counters see it as an `unlink`. */
  async rmdir(path: string): Promise<void> {
    const name = key(path);
    await this.#begin('unlink', name);
    this.#injectFault('unlink', name, 'remove directory');
    if (this.#names.file(name)) throw ioError('IO_WRONG_KIND', 'remove directory', path);
    if (!this.#names.isDirectory(name)) throw ioError('IO_NOT_FOUND', 'remove directory', path);
    if (name === '/' || this.#list(name).length > 0) throw ioError('IO_FAILED', 'remove directory', path);
    this.#names.removeDirectory(name);
  }

  async link(existing: string, path: string): Promise<void> {
    await this.#begin('link', key(path));
    this.#injectFault('link', key(path), 'link');
    const inode = this.#existing(existing, 'link');
    this.#names.checkParent(key(path), 'link');
    this.#sharing?.checkUsable(key(path), 'link');
    if (this.#names.exists(key(path))) throw ioError('IO_EXISTS', 'link', path);
    this.#names.link(key(path), inode);
  }

  async syncDir(path: string): Promise<void> {
    await this.#begin('sync-dir', key(path));
    this.#injectFault('sync-dir', key(path), 'sync directory');
    if (!this.#names.isDirectory(key(path))) throw ioError('IO_NOT_FOUND', 'sync directory', path);
    this.#names.sync(key(path));
  }

  async freeBytes(_path: string): Promise<number> {
    return Math.min(this.#free(), Number.MAX_SAFE_INTEGER);
  }

  /** The lock is held until it is released, and does not survive {@link crash} or {@link kill}. */
  async lock(path: string): Promise<DirectoryLock> {
    const name = key(path);
    if (this.#locks.has(name)) {
      throw new IoError('IO_LOCKED', `Cannot lock ${path}: it is already locked`, { path, holder: HOLDER });
    }
    this.#locks.add(name);
    try {
      await this.#begin('lock', name);
      this.#injectFault('lock', name, 'lock');
      this.#names.checkParent(name, 'lock');
      if (!this.#names.exists(name)) this.#names.link(name, new MemoryInode());
    } catch (error) {
      this.#locks.delete(name);
      throw error;
    }
    return { release: () => this.#unlock(name) };
  }

  async #unlock(name: string): Promise<void> {
    if (!this.#locks.has(name)) return;
    await this.#begin('unlock', name);
    if (this.#names.file(name)) this.#names.unlink(name);
    this.#locks.delete(name);
  }

  #create(path: string): File {
    const name = key(path);
    this.#injectFault('create', name, 'create');
    this.#names.checkParent(name, 'create');
    this.#sharing?.checkUsable(name, 'create');
    if (this.#names.exists(name)) throw ioError('IO_EXISTS', 'create', path);
    const inode = new MemoryInode();
    this.#names.link(name, inode);
    return this.#handle(path, inode, 'create');
  }

  #openExisting(path: string, mode: OpenMode): File {
    this.#begin('open', key(path));
    this.#injectFault('open', key(path), 'open');
    return this.#handle(path, this.#existing(path, 'open'), mode);
  }

  #handle(path: string, inode: MemoryInode, mode: OpenMode): File {
    this.#openFiles.set(inode, (this.#openFiles.get(inode) ?? 0) + 1);
    const unshare = this.#sharing?.opened(key(path));
    return new MemoryFile(this.#host, path, key(path), inode, mode, () => {
      unshare?.();
      this.#closed(inode);
    });
  }

  #list(directory: string): string[] {
    const names = this.#names.list(directory);
    return this.#sharing ? [...names, ...this.#sharing.pendingIn(directory)].sort() : names;
  }

  #existing(path: string, action: string): MemoryInode {
    this.#sharing?.checkUsable(key(path), action);
    const inode = this.#names.file(key(path));
    if (inode) return inode;
    throw ioError(this.#names.isDirectory(key(path)) ? 'IO_WRONG_KIND' : 'IO_NOT_FOUND', action, path);
  }

  #closed(inode: MemoryInode): void {
    const left = this.#openFiles.get(inode)! - 1;
    if (left === 0) this.#openFiles.delete(inode);
    else this.#openFiles.set(inode, left);
  }

  #begin(kind: OperationKind, path: string, offset = 0, length = 0): Promise<void> | undefined {
    this.#counts[kind] += 1;
    if (!MUTATING.has(kind)) return undefined;
    const index = this.#mutations++;
    return this.onOperation?.({ index, kind, path, offset, length }) ?? undefined;
  }

  #injectFault(kind: OperationKind, path: string, action: string): void {
    const rule = this.#rules.match(kind, path);
    if (rule?.isBusy) throw busyError(action, path);
    if (rule) throw injected(rule.code, action, path);
  }

  #free(): number {
    if (this.capacityBytes === Number.POSITIVE_INFINITY) return this.capacityBytes;
    let used = 0;
    for (const inode of new Set([...this.#names.inodes(), ...this.#openFiles.keys()])) used += inode.allocatedBytes;
    return Math.max(0, this.capacityBytes - used);
  }
}

/** Paths are kept absolute and normalized; relative ones start at the root. On Windows, `C:\a` becomes `/C:/a`. */
const key = (path: string): string =>
  posix.resolve('/', process.platform === 'win32' ? path.replaceAll('\\', '/') : path);

/** Copies each inode once, however many links it has. */
function onceEach(copy: (inode: MemoryInode) => MemoryInode): (inode: MemoryInode) => MemoryInode {
  const copies = new Map<MemoryInode, MemoryInode>();
  return (inode) => {
    let made = copies.get(inode);
    if (!made) {
      made = copy(inode);
      copies.set(inode, made);
    }
    return made;
  };
}
