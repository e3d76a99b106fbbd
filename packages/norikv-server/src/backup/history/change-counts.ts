// Counts the changes of a history by interval, client and kind.
import type { SortedRecord } from './external-sort.js';
import type { History, KeyChange } from './history.js';
import type { ScratchSpace } from './scratch-space.js';

/** Further rows go to disk: a program that connects for each write has as many client IDs as writes. */
const ROWS_IN_MEMORY = 10_000;

export const EFFECTS = ['created', 'overwritten', 'deleted', 'incremented', 'touched'] as const;
type Effect = (typeof EFFECTS)[number];

export interface CountRow extends Record<Effect, number> {
  firstMs: number;
  lastMs: number;
  readonly client: string;
}

export const effectOf = ({ kind, before }: KeyChange): Effect => {
  if (kind === 'put') return before === undefined ? 'created' : 'overwritten';
  return kind === 'delete' ? 'deleted' : kind === 'touch' ? 'touched' : 'incremented';
};

/** The client ID, `none` for a request without one, or `unknown` in a gap. */
export const clientOf = ({ origin, isInGap }: Pick<KeyChange, 'origin' | 'isInGap'>): string =>
  isInGap ? 'unknown' : origin.clientId || 'none';

/** Whether a change is, or in a gap may be, in the period and by one of the clients. @param clients empty: all */
export const mayBeSelected = (change: Pick<KeyChange, 'origin' | 'isInGap'>, clients: readonly string[]): boolean =>
  (change.origin.phase === 'within' || change.origin.phase === 'across') &&
  (clients.length === 0 || change.isInGap || clients.some((start) => clientOf(change).startsWith(start)));

/** Returns the rows in the order of their intervals. */
export const countChanges = async (
  history: History,
  scratch: ScratchSpace,
  clients: readonly string[],
  intervalMs: number,
): Promise<Iterable<CountRow>> => {
  const sort = await scratch.newSort();
  const rows = new Map<string, CountRow>();
  let row: CountRow | undefined;
  const intervalOf = (timeMs: number): number => Math.floor(timeMs / intervalMs);
  const spill = (): void => {
    for (const [name, each] of rows) sort.add(Buffer.from(name), Buffer.from(JSON.stringify(each)));
    rows.clear();
  };
  await history.forEachChange((change) => {
    if (change.before === change.after || !mayBeSelected(change, clients)) return;
    const { timeMs } = change.origin;
    const client = clientOf(change);
    if (row?.client !== client || intervalOf(row.firstMs) !== intervalOf(timeMs)) {
      if (rows.size >= ROWS_IN_MEMORY) spill();
      const name = String(intervalOf(timeMs)).padStart(16, '0') + client;
      row = rows.get(name) ?? {
        firstMs: timeMs,
        lastMs: timeMs,
        client,
        created: 0,
        overwritten: 0,
        deleted: 0,
        incremented: 0,
        touched: 0,
      };
      rows.set(name, row);
    }
    row[effectOf(change)]++;
    extend(row, timeMs, timeMs);
  });
  spill();
  return combined(sort.sorted());
};

const extend = (row: CountRow, firstMs: number, lastMs: number): void => {
  row.firstMs = Math.min(row.firstMs, firstMs);
  row.lastMs = Math.max(row.lastMs, lastMs);
};

function* combined(records: Iterable<SortedRecord>): Generator<CountRow, void> {
  let last: { readonly text: string; readonly row: CountRow } | undefined;
  for (const { text, data } of records) {
    const row = JSON.parse(Buffer.from(data).toString()) as CountRow;
    if (last?.text === text) {
      for (const effect of EFFECTS) last.row[effect] += row[effect];
      extend(last.row, row.firstMs, row.lastMs);
      continue;
    }
    if (last !== undefined) yield last.row;
    last = { text, row };
  }
  if (last !== undefined) yield last.row;
}
