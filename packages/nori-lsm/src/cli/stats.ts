// nori-lsm stats: prints levels, sizes, the last sequence number, keyspaces, range tombstones and marks.
import { nodeFileSystem } from 'nori-io';
import { toBytes } from '../base/bytes.js';
import type { KeyspaceSettings } from '../base/options.js';
import type { LsmStats } from '../base/stats.js';
import { LOG_DIR } from '../manifest/directory.js';
import type { Command } from './command.js';
import { show } from './encoding.js';
import { EXIT } from './failure.js';
import { openToRead } from './open.js';
import { formatTable, mib, writeOut } from './output.js';

export const stats: Command = {
  usage: 'DIR [--json]',
  summary: 'Print levels, sizes, the last sequence number, keyspaces, and counts of range tombstones and marks',
  help: [['--json', 'print one JSON object']],
  options: { json: { type: 'boolean' } },
  positionals: ['DIR'],
  async run(args) {
    const dir = args.positionals[0]!;
    const db = await openToRead(args.fs, dir);
    try {
      // In a read-only view, this only opens the scan indexes that exist.
      await db.buildKeyFiles();
      const summary: Summary = {
        stats: db.stats(),
        keyspaces: db.keyspaces().map((name) => ({ name, ...db.keyspace(name).settings })),
        marks: db.durableMarks().size,
        logBytes: await sizeOfLog(dir),
        bytesByKey: args.fs.encryption && (await db.bytesByKey()),
      };
      await writeOut(args.has('json') ? `${JSON.stringify({ dir, ...asJson(summary) })}\n` : asText(summary));
    } finally {
      await db.close();
    }
    return EXIT.done;
  },
};

interface Summary {
  readonly stats: LsmStats;
  readonly keyspaces: readonly ({ readonly name: string } & KeyspaceSettings)[];
  readonly marks: number;
  /** Undefined if the database has no WAL. */
  readonly logBytes: number | undefined;
  /** Undefined without encryption keys. */
  readonly bytesByKey: Record<string, number> | undefined;
}

/** Infinite numbers become null in JSON. */
const asJson = ({ stats: found, keyspaces, marks, logBytes, bytesByKey }: Summary) => ({
  ownLog: logBytes !== undefined,
  logBytes: logBytes ?? 0,
  marks,
  keyspaces,
  bytesByKey,
  ...found,
  backgroundError: found.backgroundError?.message,
});

const asText = ({ stats: found, keyspaces, marks, logBytes, bytesByKey }: Summary): string => {
  const rows = [['level', 'tables', 'bytes', 'target', 'score']];
  for (const { level, tables, bytes, targetBytes, score } of found.levels) {
    const target = Number.isFinite(targetBytes) ? mib(targetBytes) : '-';
    rows.push([`L${level}`, String(tables), mib(bytes), target, score.toFixed(2)]);
  }
  const tables = found.levels.reduce((sum, level) => sum + level.tables, 0);
  const inMemory = found.memtableEntries === 0 ? '' : `, ${found.memtableEntries} entries not flushed yet`;
  const lines = [
    `tables: ${tables}, ${mib(found.tableBytes)}`,
    `scan indexes: ${found.keyFiles.tables}, ${mib(found.keyFiles.bytes)}`,
    logBytes === undefined ? 'log: none (wal: false)' : `log: ${mib(logBytes)}${inMemory}`,
    `space amplification: ${found.spaceAmplification.toFixed(2)}`,
    `compaction debt: ${mib(found.pendingCompactionBytes)}`,
    `last sequence number: ${found.lastSequence}`,
    `keyspaces: ${keyspaces.length === 0 ? 'only the default one' : keyspaces.map(keyspaceText).join(', ')}`,
    `range tombstones: ${found.rangeTombstones}`,
    `marks: ${marks}`,
    ...Object.entries(bytesByKey ?? {}).map(([id, bytes]) => `encryption key ${id}: ${mib(bytes)}`),
  ];
  return `${formatTable(rows)}${lines.join('\n')}\n`;
};

/** `name`, or `name (ttlMs 1000)`. */
const keyspaceText = ({ name, ...settings }: Summary['keyspaces'][number]): string => {
  const given = Object.entries(settings).map(([setting, value]) => `${setting} ${value}`);
  return given.length === 0 ? show(toBytes(name), 'utf8') : `${show(toBytes(name), 'utf8')} (${given.join(', ')})`;
};

/** Total size of the WAL segments; undefined without a WAL directory. A writer may delete segments meanwhile. */
const sizeOfLog = async (dir: string): Promise<number | undefined> => {
  const log = `${dir}/${LOG_DIR}`;
  if ((await nodeFileSystem.stat(log)) === undefined) return undefined;
  let bytes = 0;
  for (const name of await nodeFileSystem.readdir(log)) {
    if (name.endsWith('.wal')) bytes += (await nodeFileSystem.stat(`${log}/${name}`))?.sizeBytes ?? 0;
  }
  return bytes;
};
