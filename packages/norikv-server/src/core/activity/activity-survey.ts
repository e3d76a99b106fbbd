// Adds up the samples of all members.

import { keyText } from '../../domain/codec/byte-text.js';
import { largestHoldings } from '../../domain/holders.js';
import type { ActivityReport, Load, MemberActivity } from '../../ports/activity.js';

/** The rows of each list in a report. */
const ROWS_MAX = 20;
const LOAD = ['reads', 'writes', 'scans'] as const;

/** Adds up the `counts` of the rows that have one name. The other fields are those of the busiest such row. */
const busiest = <Count extends string, Row extends Readonly<Record<Count, number>>>(
  rows: readonly Row[],
  nameOf: (row: Row) => string,
  counts: readonly Count[],
): Row[] => {
  const byTotal = (a: Row, b: Row): number => counts.reduce((sum, count) => sum + b[count] - a[count], 0);
  const sums = new Map<string, Row>();
  for (const row of rows.toSorted(byTotal)) {
    const sum = sums.get(nameOf(row));
    const added = sum && Object.fromEntries(counts.map((count) => [count, sum[count] + row[count]]));
    sums.set(nameOf(row), { ...(sum ?? row), ...added });
  }
  return [...sums.values()].sort(byTotal).slice(0, ROWS_MAX);
};

const byKey = ({ key }: { readonly key: Uint8Array }): string => keyText(key);

const loadOf = ({ reads, writes, scans }: Load): Load => ({ reads, writes, scans });

/** @param samples by member; undefined for one that gave none */
export const mergeActivity = (
  samples: ReadonlyMap<string, MemberActivity | undefined>,
  durationMs: number,
): ActivityReport => {
  const all = <List extends keyof MemberActivity>(list: List): MemberActivity[List][number][] =>
    [...samples.values()].flatMap((sample): MemberActivity[List][number][] => sample?.[list] ?? []);
  const keys = all('keys').map((row) => ({ key: row.key, user: row.user, address: row.address, ...loadOf(row) }));
  const clients = all('clients').map((row) => ({ user: row.user, address: row.address, ...loadOf(row) }));
  const users = clients.flatMap(({ address: _, ...row }) => (row.user === '' ? [] : row));
  const conflicts = all('conflicts').map((row) => ({ key: row.key, conflicts: row.conflicts, waiters: row.waiters }));
  const renewals = all('renewals');
  const holdings = [...samples].flatMap(([member, sample]) =>
    (sample?.holdings ?? []).map(({ limit, user, held, max }) => ({ limit, user, held, max, member })),
  );
  return {
    durationMs,
    keys: busiest(keys, byKey, LOAD),
    users: busiest(users, ({ user }) => user, LOAD),
    clients: busiest(clients, ({ user, address }) => `${user} ${address}`, LOAD),
    conflicts: busiest(conflicts, byKey, ['conflicts', 'waiters']),
    locks: busiest(all('locks'), byKey, ['waiters']).map(({ key, waiters, index, expiresAtMs }) => {
      // A renewal of another version is that of an earlier holder.
      const renewal = renewals.find((each) => each.index === index && byKey(each) === keyText(key));
      return { key, waiters, expiresAtMs, holder: renewal && { user: renewal.user, address: renewal.address } };
    }),
    holdings: largestHoldings(holdings).slice(0, ROWS_MAX),
    missing: [...samples].flatMap(([member, sample]) => (sample === undefined ? member : [])),
  };
};
