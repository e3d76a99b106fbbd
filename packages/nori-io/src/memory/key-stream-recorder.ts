import { decodeHeader, HEADER_BYTES, hexOf } from '../encryption/header.js';
import type { File, FileSystem, OpenMode } from '../file-system.js';

/** Marks an offset as used, above the byte that it was used for. */
const USED = 0x100;

/**
 * Checks from below `encryptedFileSystem` that no salt and offset ever store two different bytes. It sees what someone
 * with every snapshot of the disk would see, failed writes included. Use one recorder for all copies of a directory.
 */
export class KeyStreamRecorder {
  /** One description for each write that reused a key stream. */
  readonly violations: string[] = [];
  /** Bytes of ciphertext that were checked. */
  bytes = 0;
  readonly #bySalt = new Map<string, Uint16Array>();

  /** Returns `fs` with its writes recorded. */
  wrap(fs: FileSystem): FileSystem {
    return overriding(fs, {
      open: async (path, mode, permissions) => this.#watch(await fs.open(path, mode, permissions), mode),
      openSync: (path, mode) => this.#watch(fs.openSync(path, mode), mode),
    });
  }

  #watch(file: File, mode: OpenMode): File {
    if (mode === 'read') return file;
    let start: Uint8Array | undefined;
    const record = (bytes: Uint8Array, position: number): void => {
      if (position === 0) start = Uint8Array.from(bytes.subarray(0, HEADER_BYTES));
      if (start === undefined) {
        const stored = new Uint8Array(HEADER_BYTES);
        start = stored.subarray(0, file.readSync(stored, 0));
      }
      const header = decodeHeader(start, file.path);
      // Preallocated zeros are not ciphertext.
      if (typeof header !== 'object' || bytes.every((byte) => byte === 0)) return;
      this.#record(hexOf(header.salt), bytes, position, file.path);
    };
    return overriding(file, {
      write: async (buffers, position) => {
        record(Buffer.concat(buffers), position);
        await file.write(buffers, position);
      },
      writeSync: (buffer, position) => {
        record(buffer, position);
        file.writeSync(buffer, position);
      },
    });
  }

  #record(salt: string, bytes: Uint8Array, position: number, path: string): void {
    let used = this.#bySalt.get(salt) ?? new Uint16Array(0);
    if (used.length < position + bytes.length) {
      const grown = new Uint16Array(Math.max(2 * used.length, position + bytes.length));
      grown.set(used);
      this.#bySalt.set(salt, (used = grown));
    }
    this.bytes += bytes.length;
    for (let at = 0; at < bytes.length; at++) {
      const byte = USED | bytes[at]!;
      if ((used[position + at] ||= byte) === byte) continue;
      this.violations.push(`${path} reuses its key stream at offset ${position + at - HEADER_BYTES}`);
      return;
    }
  }
}

function overriding<T extends object>(target: T, overrides: Partial<T>): T {
  return new Proxy(overrides as T, {
    get: (own, name) => {
      const value: unknown = Reflect.get(Object.hasOwn(own, name) ? own : target, name);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}
