import type { FileSystem } from 'nori-io';

/** The tables, scan indexes and key directories of a data directory that contain a text. */
export const tablesWith = async (fs: FileSystem, dataDir: string, marker: string): Promise<string[]> => {
  const dir = `${dataDir}/store-0/tables`;
  const found: string[] = [];
  for (const name of (await fs.readdir(dir)).filter((each) => /\.(sst|keys|kdir)$/.test(each))) {
    // A compaction may have deleted it meanwhile.
    const file = await fs.open(`${dir}/${name}`, 'read').catch(() => undefined);
    if (file === undefined) continue;
    const bytes = Buffer.alloc(file.sizeSync());
    await file.read(bytes, 0).finally(() => file.close());
    if (bytes.includes(marker)) found.push(name);
  }
  return found;
};
