// Lists the tables on a node's disk, and damages one.
import { baseFileSystem, type FileSystem } from 'nori-io';
import { salvageTable } from 'nori-sstable';
import type { Rng } from 'nori-testkit';
import { inspectDirectory } from '../../../../nori-lsm/src/manifest/directory.js';
import { Manifest } from '../../../../nori-lsm/src/manifest/manifest.js';
import { FOOTER_BYTES } from '../../../../nori-sstable/src/format/constants.js';
import { type BlockHandle, decodeFooter } from '../../../../nori-sstable/src/format/footer.js';
import { GROUP_BYTES, groupOfStored } from '../../../src/adapters/storage/stored-entry.js';
import { asGroupId, GROUP_COUNT_MAX, type GroupId } from '../../../src/domain/cluster/groups.js';
import { DATA_DIR } from './simulated-node.js';

export interface TableFile {
  readonly path: string;
  /** All groups in its key range. None if it holds effect records, which never share a table with keys. */
  readonly groups: readonly GroupId[];
  /** The user keys of its entries, deleted ones included. */
  readonly keys: readonly string[];
}

export const DAMAGE_KINDS = [
  ...(['data flipped', 'data flipped', 'data flipped', 'data flipped', 'data flipped', 'data flipped'] as const),
  ...(['index flipped', 'filter flipped', 'properties flipped', 'footer flipped'] as const),
  ...(['table truncated', 'table deleted'] as const),
];
type DamageKind = (typeof DAMAGE_KINDS)[number];

export const TABLES_DIR = `${DATA_DIR}/store-0/tables`;

/** The tables that the manifest lists, oldest file first. Others are still being installed, or are about to go. */
const livePaths = async (fs: FileSystem): Promise<string[]> => {
  const directory = await inspectDirectory(fs, TABLES_DIR);
  if (directory.kind !== 'database') return [];
  const { state } = await Manifest.read(fs, TABLES_DIR, directory.manifest);
  const numbers = state.levels.flatMap((tables) => [...tables.keys()]).sort((a, b) => a - b);
  return numbers.map((number) => `${TABLES_DIR}/${String(number).padStart(6, '0')}.sst`);
};

/** Undefined if the table is damaged, or has just been deleted. */
const readTable = async (fs: FileSystem, path: string): Promise<TableFile | undefined> => {
  const stored: Uint8Array[] = [];
  try {
    for await (const item of salvageTable(fs, path)) {
      if (item.type === 'block') stored.push(...item.entries.map(({ key }) => key));
      else if (item.type !== 'properties') return undefined;
    }
  } catch {
    return undefined;
  }
  if (stored.length === 0) return undefined;
  if (groupOfStored(stored[0]!) >= GROUP_COUNT_MAX) return { path, groups: [], keys: [] };
  const [first, last] = [groupOfStored(stored[0]!), groupOfStored(stored.at(-1)!)];
  return {
    path,
    groups: Array.from({ length: last - first + 1 }, (_, i) => asGroupId(first + i)),
    keys: stored.map((key) => Buffer.from(key.subarray(GROUP_BYTES)).toString()),
  };
};

/** The intact tables of a node, oldest file first. */
export const listTables = async (fs: FileSystem): Promise<TableFile[]> => {
  // The node may be creating its manifest, or switching to a new one.
  const paths = await livePaths(fs).catch(() => []);
  const tables = await Promise.all(paths.map((path) => readTable(fs, path)));
  return tables.filter((table) => table !== undefined);
};

/** Damages an intact table. No virtual time passes. */
export const damageTable = async (disk: FileSystem, path: string, kind: DamageKind, rng: Rng): Promise<void> => {
  const read = (fs: FileSystem): Uint8Array => {
    const file = fs.openSync(path, 'read');
    const all = new Uint8Array(file.sizeSync());
    file.readSync(all, 0);
    file.closeSync();
    return all;
  };
  // An encrypted file has a header, and then one stored byte for each byte of the table.
  const [bytes, stored] = [read(disk), read(baseFileSystem(disk))];
  const size = bytes.length;
  const file = baseFileSystem(disk).openSync(path, 'write');
  const { index, filter, properties, tailStart } = decodeFooter(bytes.subarray(-FOOTER_BYTES), path, size);
  const parts: Partial<Record<DamageKind, BlockHandle | undefined>> = {
    'data flipped': { offset: 0, size: tailStart },
    'index flipped': index,
    'filter flipped': filter,
    'properties flipped': properties,
    'footer flipped': { offset: size - FOOTER_BYTES, size: FOOTER_BYTES },
  };
  const part = parts[kind];
  if (part !== undefined) {
    const at = stored.length - size + part.offset + rng.int(part.size);
    file.writeSync(Uint8Array.of(stored[at]! ^ (1 << rng.int(8))), at);
  } else if (kind === 'table truncated') await file.truncate(rng.int(size));
  else await disk.unlink(path);
  file.datasyncSync();
  file.closeSync();
};
