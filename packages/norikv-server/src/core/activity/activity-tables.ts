// The tables of a sample, which `norikv top --keys` and the dashboard both show.
import { displayKey } from '../../domain/display-text.js';
import { expiryText } from '../../domain/kv/expiry-text.js';
import type { ActivityJson, KeyJson, Load, Requester } from '../../ports/activity.js';

const ROWS_MAX = 10;
export const NO_PREFIX = '(no prefix)';
const LOAD = ['Reads/s', 'Writes/s', 'Scans/s'];

export interface ActivityTable {
  readonly title: string;
  readonly header: readonly string[];
  /** The last cell is the key or client, which may be long. Keys have no control characters. */
  readonly rows: readonly (readonly string[])[];
}

const keyCell = ({ key, keyBase64 = '' }: KeyJson): string => {
  if (key === '') return NO_PREFIX;
  if (key !== undefined) return displayKey(new TextEncoder().encode(key));
  return displayKey(Uint8Array.fromBase64(keyBase64));
};

const clientCell = ({ user, address }: Requester): string => (user === '' ? address : `${user} at ${address}`);

export const activityTables = (report: ActivityJson): ActivityTable[] => {
  const rate = (count: number): string => {
    const perSecond = (1000 * count) / report.durationMs;
    return String(perSecond >= 10 ? Math.round(perSecond) : Number(perSecond.toPrecision(2)));
  };
  const load = ({ reads, writes, scans }: Load): string[] => [reads, writes, scans].map(rate);
  const table = <Row>(title: string, header: string[], rows: readonly Row[], cells: (row: Row) => string[]) => ({
    title,
    header,
    rows: rows.slice(0, ROWS_MAX).map(cells),
  });
  const users = table('Busiest users', [...LOAD, 'User'], report.users, (row) => [...load(row), row.user]);
  const holders = table('Largest holders', ['Share', 'Held', 'Limit', 'Node', 'User'], report.holdings ?? [], (row) => [
    `${Math.round((100 * row.held) / row.max)}%`,
    String(row.held),
    row.limit,
    row.member,
    row.user,
  ]);
  return [
    table('Busiest keys', [...LOAD, 'Client', 'Key or prefix'], report.keys, (row) => [
      ...load(row),
      clientCell(row),
      keyCell(row),
    ]),
    ...(users.rows.length > 0 ? [users] : []),
    table('Busiest clients', [...LOAD, 'Client'], report.clients, (row) => [...load(row), clientCell(row)]),
    table('Transaction conflicts', ['Conflicts/s', 'Waiters', 'Key or prefix'], report.conflicts, (row) => [
      rate(row.conflicts),
      String(row.waiters),
      keyCell(row),
    ]),
    table('Locks with waiters', ['Waiters', 'Expires', 'Holder', 'Key'], report.locks, (row) => [
      String(row.waiters),
      row.expiresAtMs === 0 ? '-' : expiryText(row.expiresAtMs),
      row.holder === undefined ? 'not seen' : clientCell(row.holder),
      keyCell(row),
    ]),
    ...(holders.rows.length > 0 ? [holders] : []),
  ];
};

/** Undefined if all members have reported. */
export const describeMissing = ({ missing }: ActivityJson): string | undefined =>
  missing.length === 0 ? undefined : `Not sampled, because down or busy: ${missing.join(', ')}.`;
