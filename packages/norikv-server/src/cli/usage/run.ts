// Runs `norikv usage`: a paced scan, which the user's grants limit like any other.
import { systemClock } from 'nori-io';
import { bytesField, expiryField } from '../../adapters/http/bytes-field.js';
import { displayKey } from '../../domain/display-text.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import { callAdmin, callAnyEndpoint } from '../admin.js';
import { ProgressLine } from '../backup/progress.js';
import { wildcardAdvice } from '../history/flags.js';
import { expiryText, formatTable, writeJson, writeOut } from '../output.js';
import { type SessionOptions, withClient } from '../session.js';
import { tableBytesOf } from '../status.js';
import { withOutcome } from '../transfer/outcome.js';
import { formatBytes } from '../units.js';
import { type Grouping, type Usage, UsageTally } from './tally.js';

interface DiskUsage {
  readonly nodeId: string;
  readonly tableBytes: number;
  readonly logBytes: number;
}

export const runUsage = async (grouping: Grouping, bytesPerSecond: number, session: SessionOptions): Promise<void> => {
  const { prefix } = grouping;
  const tally = new UsageTally(grouping);
  const progress = new ProgressLine();
  progress.update(() => `Scanned ${tally.total.keys} keys, ${formatBytes(tally.total.bytes)}`);
  try {
    // A stale read also works without a quorum, and when full disks stop the log.
    await withClient(session, (client) =>
      tally.read(
        client.scan({ ...(prefix !== '' && { prefix }), withExpiry: true, consistency: 'stale_ok' }),
        bytesPerSecond,
        systemClock,
      ),
    );
  } catch (error) {
    const isDenied = (error as { readonly code?: unknown }).code === 'PERMISSION_DENIED';
    throw isDenied ? withOutcome(error, 'Give a --prefix that one of your grants covers.') : error;
  } finally {
    progress.end();
  }
  if (tally.total.keys === 0 && prefix !== '') progress.note(`No key has this prefix.${wildcardAdvice(prefix)}`);
  const disk = await diskUsageOf(session).catch(() => undefined);
  await (session.output === 'json' ? writeJson(usageJson(tally, disk)) : writeOut(usageText(tally, disk)));
};

const diskUsageOf = async (session: SessionOptions): Promise<DiskUsage> => {
  const { timeoutMs } = session;
  const status = await callAnyEndpoint(session, (endpoint) =>
    callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs })),
  );
  return { nodeId: status.nodeId, tableBytes: tableBytesOf(status), logBytes: Number(status.log?.bytes ?? 0) };
};

const usageJson = ({ total, prefixes, others, largest }: UsageTally, disk: DiskUsage | undefined): object => ({
  total,
  prefixes: prefixes.map(({ text, ...usage }) => ({ ...bytesField('prefix', keyBytes(text)), ...usage })),
  others,
  largest: largest.map(({ text, bytes, expiresAtMs }) => ({
    ...bytesField('key', keyBytes(text)),
    bytes,
    ...expiryField(expiresAtMs),
  })),
  disk,
});

const rowOf = (name: string, { keys, bytes, keysWithoutTtl, bytesWithoutTtl }: Usage): string[] => [
  name,
  String(keys),
  formatBytes(bytes),
  String(keysWithoutTtl),
  formatBytes(bytesWithoutTtl),
];

const usageText = ({ total, prefixes, others, largest }: UsageTally, disk: DiskUsage | undefined): string => {
  const sections = [
    formatTable([
      ['PREFIX', 'KEYS', 'SIZE', 'KEYS WITHOUT TTL', 'SIZE WITHOUT TTL'],
      ...prefixes.map((row) => rowOf(displayKey(keyBytes(row.text)) || '(none)', row)),
      ...(others.prefixes > 0 ? [rowOf(`(${others.prefixes} more)`, others)] : []),
      rowOf('(total)', total),
    ]),
  ];
  if (largest.length > 0) {
    const rows = largest.map(({ text, bytes, expiresAtMs }) => [
      displayKey(keyBytes(text)),
      formatBytes(bytes),
      expiryText(expiresAtMs),
    ]);
    sections.push(formatTable([['LARGEST KEYS', 'SIZE', 'EXPIRES'], ...rows]));
  }
  if (disk !== undefined) {
    sections.push(
      `On the disk of ${disk.nodeId}, for all its keys: ${formatBytes(disk.tableBytes)} of tables, and ${formatBytes(disk.logBytes)} of log.\n`,
    );
  }
  return sections.join('\n');
};
