// nori-lsm verify: checks all files without opening or changing the database, so it continues after the first error.
import type { FileSystem } from 'nori-io';
import { toLsmError } from '../base/errors.js';
import { type Examination, examine } from '../repair/examine.js';
import { examineScanIndexes, type ScanIndexFindings } from '../repair/examine-scan-indexes.js';
import { whileLocked } from '../repair.js';
import type { Command } from './command.js';
import { EXIT, problemLine } from './failure.js';
import { mib, Progress, writeReport } from './output.js';

export const verify: Command = {
  usage: 'DIR [--json]',
  summary: 'Check every block of every table, the manifest and the WAL',
  help: [['--json', 'print one JSON object']],
  options: { json: { type: 'boolean' } },
  positionals: ['DIR'],
  async run(args) {
    const dir = args.positionals[0]!;
    const found = await examineLocked(args.fs, dir);
    const { problems } = found;
    if (args.has('json')) {
      const report = { dir, sound: problems.length === 0, ...countsOf(found), problems: problems.map(asJson) };
      await writeReport(`${JSON.stringify(report)}\n`);
    } else await writeReport(asText(found));
    return problems.length === 0 ? EXIT.done : EXIT.failed;
  },
};

type Findings = Examination & ScanIndexFindings;

const examineLocked = async (fs: FileSystem, dir: string): Promise<Findings> => {
  const progress = new Progress();
  const show = ({ done, total }: { readonly done: number; readonly total: number | undefined }): void =>
    progress.update(() => `checked ${done} of ${total} tables`);
  try {
    return await whileLocked(fs, dir, async () => {
      const found = await examine(fs, dir, show);
      return { ...found, ...(await examineScanIndexes(fs, dir, found)) };
    });
  } catch (error) {
    throw toLsmError(error, `Cannot check ${dir}`);
  } finally {
    progress.end();
  }
};

const countsOf = ({ tables, unlisted, log, keyFiles, invalidKeyFiles }: Findings) => ({
  tables: tables.length,
  entries: tables.reduce((sum, { entriesKept }) => sum + entriesKept, 0),
  bytes: tables.reduce((sum, { properties }) => sum + (properties?.fileBytes ?? 0), 0),
  unlistedTables: unlisted.length,
  keyFiles,
  invalidKeyFiles,
  logSegments: log.segments,
  logRecords: log.records,
  operationsInLogAlone: log.operations,
});

const asText = (found: Findings): string => {
  const counts = countsOf(found);
  const lines = found.problems.map((problem) => problemLine(problem));
  const log =
    found.log.state === 'none' ? 'no WAL' : `log: ${counts.logSegments} segments, ${counts.logRecords} records`;
  lines.push(`${counts.tables} tables, ${counts.entries} entries, ${mib(counts.bytes)}; ${log}`);
  if (counts.unlistedTables > 0)
    lines.push(`${counts.unlistedTables} orphan tables are not in the manifest; the next open deletes them`);
  for (const name of found.invalidKeyFiles) {
    const kind = name.endsWith('.keys') ? 'scan index' : 'key directory';
    lines.push(`${kind} ${name} is invalid; no data is lost, and the database rebuilds it when scans need it`);
  }
  lines.push(found.problems.length === 0 ? 'sound' : `${found.problems.length} problems`);
  return `${lines.join('\n')}\n`;
};

const asJson = ({ code, message, file, offset }: Examination['problems'][number]) => ({ code, message, file, offset });
