import { fineMilliseconds } from '../figures.mjs';
import { costRow, rateRow, versus, zeroRow } from '../runner/rows.mjs';
import { goAlternatives } from '../sdks/rounds.mjs';

const WRITERS = 64;

/** @type {(name: string) => Record<string, string>} */
const bothScans = (name) => ({ snapshot: `snapshot-${name}`, plain: `plain-${name}` });

/** @type {import('../runner/rows.mjs').Suite} */
export const snapshots = {
  about: 'Snapshots against ordinary scans, and their effect on puts',
  full: { rounds: 10, nodes: 3, keys: 100_000, valueBytes: 100, windowMs: 1000, warmupMs: 2000 },
  quick: { rounds: 1, keys: 5000, warmupMs: 500 },
  workloads: [
    {
      id: 'many-readers',
      ...goAlternatives(bothScans('busy-puts'), { callers: WRITERS, warmWith: 'put' }),
      rows: [rateRow('puts beside 64 callers that open snapshots', versus('plain', 0.8, 0.95)), zeroRow('… failed')],
    },
    {
      id: 'one-reader',
      ...goAlternatives({ snapshot: 'snapshot-rare-puts', none: 'puts-alone' }, { callers: WRITERS }),
      rows: [
        rateRow('puts beside one snapshot per second', versus('none', 0.95, 1)),
        costRow('… p99', 'p99Ms', fineMilliseconds, versus('none', 1.5, 1.1)),
        zeroRow('… failed'),
      ],
    },
    {
      id: 'short-scan',
      ...goAlternatives(bothScans('rare'), { callers: 1, warmWith: bothScans('busy') }),
      rows: [costRow('once a second: open, read 50 keys, close', 'p50Ms', fineMilliseconds, versus('plain', 4, 1.5))],
    },
    {
      id: 'tag-scan',
      ...goAlternatives(bothScans('tag'), { callers: 1 }),
      rows: [costRow('back to back: 50 keys of one hash tag', 'p50Ms', fineMilliseconds, versus('plain', 2, 1.2))],
    },
    {
      id: 'long-scan',
      ...goAlternatives(bothScans('long'), { callers: 1 }),
      rows: [rateRow('a scan of all keys, keys', versus('plain', 0.85, 1))],
    },
  ],
};
