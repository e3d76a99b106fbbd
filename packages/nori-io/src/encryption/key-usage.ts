// Finds the keys that files need, from their headers alone, and moves a file to the current key.
import { checkOptions } from '../check-options.js';
import type { FileSystem } from '../file-system.js';
import { IoError } from '../io-error.js';
import { decodeHeader, HEADER_BYTES } from './header.js';
import { keyMissing, PLAINTEXT } from './keyring.js';

const COPY_BYTES = 1024 * 1024;
/** In place of a key ID: the file's header is damaged. */
const DAMAGED = 'damaged';

/** The key of one file. */
export interface FileKey {
  /** A key ID, `'plaintext'`, or `'damaged'` if the header is. */
  readonly keyId: string;
  /** Size on disk, with the header. */
  readonly sizeBytes: number;
}

/** Options of {@link bytesByKey}. */
export interface BytesByKeyOptions {
  /** Leaves out the files and directories for which it returns true. */
  readonly skip?: (name: string, path: string) => boolean;
  /** Syncs each directory after reading it, so that a power failure cannot bring back a file that was not counted. */
  readonly sync?: boolean;
}

const unlessMissing = (error: unknown): undefined => {
  if (error instanceof IoError && error.code === 'IO_NOT_FOUND') return undefined;
  throw error;
};

/** Reads the bytes at which a header would be. */
export async function readStart(base: FileSystem, path: string): Promise<{ bytes: Uint8Array; sizeBytes: number }> {
  const file = await base.open(path, 'read');
  try {
    const bytes = new Uint8Array(HEADER_BYTES);
    return { bytes: bytes.subarray(0, await file.read(bytes, 0)), sizeBytes: file.sizeSync() };
  } finally {
    await file.close();
  }
}

/** Reads which key a file needs, without needing it. Undefined if the file is missing, empty or ends in its header. */
export async function fileKey(fs: FileSystem, path: string): Promise<FileKey | undefined> {
  const start = await readStart(fs.encryption?.base ?? fs, path).catch(unlessMissing);
  if (start === undefined || start.bytes.length === 0) return undefined;
  const header = decodeHeader(start.bytes, path, fs.encryption?.keys);
  if (header === 'torn') return undefined;
  return { keyId: typeof header === 'object' ? header.keyId : header, sizeBytes: start.sizeBytes };
}

/**
 * Checks that `fs`, which may have no keys, has the key of each file. Damage is left to the file's reader.
 * @throws IoError `IO_KEY_MISSING`, `IO_UNSUPPORTED`
 */
export async function requireKeys(fs: FileSystem, paths: readonly string[]): Promise<void> {
  const keys = fs.encryption?.keys;
  for (const path of paths) {
    const found = await fileKey(fs, path).catch((error: unknown) => {
      if (error instanceof IoError && (error.code === 'IO_FAILED' || error.code === 'IO_WRONG_KIND')) return undefined;
      throw error;
    });
    if (found === undefined || found.keyId === PLAINTEXT || found.keyId === DAMAGED) continue;
    if (keys?.find(found.keyId) === undefined) throw keyMissing(found.keyId, path, keys);
  }
}

/** Sums the files in `dir` and below by {@link FileKey.keyId}, except lock files. The directory may be in use. */
export async function bytesByKey(
  fs: FileSystem,
  dir: string,
  options: BytesByKeyOptions = {},
): Promise<Record<string, number>> {
  checkOptions('bytesByKey', options, ['skip', 'sync']);
  const { skip, sync = false } = options;
  const base = fs.encryption?.base ?? fs;
  const bytes: Record<string, number> = {};
  const visit = async (parent: string): Promise<void> => {
    const seen = new Set<string>();
    // The second listing finds the files that were renamed during the first pass.
    for (let pass = 0; pass < 2; pass++) {
      for (const name of (await base.readdir(parent).catch(unlessMissing)) ?? []) {
        const path = `${parent}/${name}`;
        if (seen.has(name) || /^(LOCK(\.|$)|lost\+found$)/.test(name) || skip?.(name, path)) continue;
        seen.add(name);
        const kind = (await base.stat(path))?.kind;
        if (kind === 'directory') await visit(path);
        const found = kind === 'file' ? await fileKey(fs, path) : undefined;
        if (found !== undefined) bytes[found.keyId] = (bytes[found.keyId] ?? 0) + found.sizeBytes;
      }
    }
    if (sync) await base.syncDir(parent).catch(unlessMissing);
  };
  await visit(dir);
  return bytes;
}

/**
 * Replaces a file of another key with a copy under the current one, and returns whether it did. The copy is written as
 * `temporary`, synced and renamed. The caller syncs the directory. Nothing may write the file meanwhile.
 */
export async function rekeyFile(
  fs: FileSystem,
  path: string,
  temporary: string,
  permissions?: number,
): Promise<boolean> {
  const source = await fs.open(path, 'read');
  try {
    if ((source.encryption?.keyId ?? PLAINTEXT) === (fs.encryption?.keys.currentId ?? PLAINTEXT)) return false;
    await fs.unlink(temporary).catch(unlessMissing);
    const copy = await fs.open(temporary, 'create', permissions);
    try {
      const chunk = new Uint8Array(Math.min(COPY_BYTES, source.sizeSync()));
      for (let at = 0, count = 0; (count = await source.read(chunk, at)) > 0; at += count) {
        await copy.write([chunk.subarray(0, count)], at);
      }
      await copy.datasync();
    } finally {
      await copy.close();
    }
  } catch (error) {
    await fs.unlink(temporary).catch(() => {});
    throw error;
  } finally {
    await source.close();
  }
  await fs.rename(temporary, path);
  return true;
}
