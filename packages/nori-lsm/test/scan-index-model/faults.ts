// What can happen to a scan index. The cluster simulation injects these faults too.
import type { FileSystem } from 'nori-io';
import type { Rng } from 'nori-testkit';

export const SCAN_INDEX_FAULTS = ['deleted', 'stale', 'flipped', 'zeroed', 'truncated'] as const;
export type ScanIndexFault = (typeof SCAN_INDEX_FAULTS)[number];

/** Undefined if the file has just been deleted. On Windows, its name is then busy until it is closed. */
const readWhole = (fs: FileSystem, path: string): Uint8Array | undefined => {
  try {
    const file = fs.openSync(path, 'read');
    const bytes = new Uint8Array(file.sizeSync());
    file.readSync(bytes, 0);
    file.closeSync();
    return bytes;
  } catch (error) {
    if (error.code === 'IO_NOT_FOUND' || error.isBusy) return undefined;
    throw error;
  }
};

/** The contents of the scan indexes in a directory, by path. */
export const readScanIndexes = async (
  fs: FileSystem,
  dir: string,
  suffix = '.keys',
): Promise<Map<string, Uint8Array>> => {
  const files = new Map<string, Uint8Array>();
  for (const name of (await fs.readdir(dir)).sort()) {
    const bytes = name.endsWith(suffix) ? readWhole(fs, `${dir}/${name}`) : undefined;
    if (bytes !== undefined) files.set(`${dir}/${name}`, bytes);
  }
  return files;
};

/** The number of scan indexes whose name has survived a power loss, and whose contents have not. */
export const countTorn = async (before: FileSystem, after: FileSystem, dir: string): Promise<number> => {
  const [whole, left] = await Promise.all([readScanIndexes(before, dir), readScanIndexes(after, dir)]);
  return [...left].filter(([path, bytes]) => Buffer.compare(bytes, whole.get(path) ?? bytes) !== 0).length;
};

/**
 * Changes a scan index in place, so that a process which has it open reads the change.
 * @param others scan indexes of any tables. A stale file is the one of these that is closest in size.
 * @returns whether there was anything to change
 */
export const damageScanIndex = async (
  fs: FileSystem,
  path: string,
  fault: ScanIndexFault,
  others: readonly Uint8Array[],
  rng: Rng,
): Promise<boolean> => {
  const intact = readWhole(fs, path);
  if (intact === undefined || intact.length === 0) return false;
  if (fault === 'deleted') {
    // The database may delete it first.
    await fs.unlink(path).catch(() => {});
    return true;
  }
  const at = rng.int(intact.length);
  let bytes: Uint8Array = intact.slice();
  if (fault === 'flipped') bytes[at]! ^= 1 << rng.int(8);
  else if (fault === 'zeroed') bytes.fill(0, at, at + rng.pick([16, 512, 4096]));
  else if (fault === 'truncated') bytes = bytes.subarray(0, rng.pick([0, at, at, intact.length - 1]));
  else {
    const distance = ({ length }: Uint8Array): number => Math.abs(length - intact.length);
    const candidates = others.filter((other) => Buffer.compare(other, intact) !== 0);
    bytes = candidates.sort((a, b) => distance(a) - distance(b))[0] ?? intact;
  }
  const file = fs.openSync(path, 'write');
  file.writeSync(bytes, 0);
  await file.truncate(bytes.length);
  file.closeSync();
  return Buffer.compare(bytes, intact) !== 0;
};
