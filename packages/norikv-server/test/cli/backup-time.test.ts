import { Rng, seedFromEnv } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import type { BackupSummary } from '../../src/backup/repository/backup.js';
import { formatTime, parseAt, selectBackup } from '../../src/cli/backup/time.js';
import { CommandFailure } from '../../src/cli/failure.js';

const NOON = Date.UTC(2026, 2, 1, 12);
const MINUTE_MS = 60_000;

const refusalOf = (text: string): string => {
  try {
    return `accepted as ${JSON.stringify(parseAt(text))}`;
  } catch (error) {
    if (error instanceof CommandFailure && error.code === 'USAGE') return error.message;
    throw error;
  }
};

describe('parseAt', () => {
  test.each([
    '2026-03-01T12:00:00Z',
    '2026-03-01t12:00:00z',
    '2026-03-01 12:00Z',
    '2026-03-01 12:00:00 UTC',
    '2026-03-01 12:00 gmt',
    '2026-03-01T14:00:00+02:00',
    '2026-03-01 14:00 +0200',
    '2026-03-01 14:00:00+02',
    '2026-03-01 13:00:00.000000000 +0100',
    '2026-03-01T17:45+05:45',
    '2026-03-01T12:00:00,0009-00:00',
    '2026-03-02T01:00+13:00',
    '\ufeff"2026-03-01 07:00 -05:00"\r\n',
  ])('accepts %j', (text) => {
    expect(parseAt(text)).toEqual({ timeMs: NOON });
  });

  test('accepts IDs and leap days', () => {
    expect(['b17', ' B17\n', 'b017'].map(parseAt)).toEqual(new Array(3).fill({ id: 'b17' }));
    expect(parseAt('2028-02-29 00:00Z')).toEqual({ timeMs: Date.UTC(2028, 1, 29) });
  });

  test.each([
    ['2026-03-01 12:00', /no time zone; write 2026-03-01T12:00:00Z for UTC, or .*2026-03-01T12:00:00[+-]\d\d:\d\d/],
    ['2026-03-01', /no time of day; write 2026-03-01T00:00:00\S+ for the start .* 2026-03-01T23:59:59\S+ for its end/],
    ['2026-03-01 12:00 CST', /ambiguous time zone; write 2026-03-01T12:00:00Z/],
    ['2026-03-01 12:00 +25:00', /unknown or ambiguous time zone/],
    ['2026-03-01 12:00 +02:60', /unknown or ambiguous time zone/],
    ['2026-03-01 12:00 +130', /unknown or ambiguous time zone/],
    ['2026-03-01 02:00 pm UTC', /AM or PM/],
    ['2026-02-29 12:00Z', /not a possible date/],
    ['2026-04-31 12:00Z', /not a possible date/],
    ['2026-13-01 12:00Z', /not a possible date/],
    ['2026-03-01 24:00Z', /not a possible date/],
    ['2026-03-01 12:60Z', /not a possible date/],
    ['2026-03-01 1230Z', /allowed: a backup ID/],
    ['01.03.2026 12:00Z', /allowed: a backup ID/],
    ['2026/3/1 7:00 -0500', /allowed: a backup ID/],
    ['2026-03-01 14:00 UTC+2', /unknown or ambiguous time zone/],
    ['17', /allowed: a backup ID/],
    ['', /allowed: a backup ID/],
  ])('refuses %j', (text, message) => {
    expect(refusalOf(text)).toMatch(message);
  });

  test("the spelling that it suggests for a time without a zone is this machine's local time", () => {
    const suggested = refusalOf('2026-07-01 12:00').match(/2026-07-01T12:00:00\S+(?= for)/g)!;
    expect(suggested.map(parseAt)).toContainEqual({ timeMs: new Date(2026, 6, 1, 12).getTime() });
  });

  const seed = seedFromEnv();

  test(`reads any instant in any offset and spelling (seed ${seed})`, () => {
    const rng = new Rng(seed);
    for (let round = 0; round < 500; round++) {
      const timeMs = rng.range(0, 2 ** 31) * 1000 + rng.range(0, 999);
      expect(parseAt(formatTime(timeMs))).toEqual({ timeMs });
      const offset = rng.range(-14 * 60, 14 * 60);
      const digits = formatTime(Math.abs(offset) * MINUTE_MS).slice(11, 16);
      const zone = (offset < 0 ? '-' : '+') + digits.replace(':', rng.pick([':', '']));
      const [length, unitMs] = rng.pick([
        [16, MINUTE_MS],
        [19, 1000],
        [23, 1],
      ] as const);
      const wallClock = formatTime(timeMs + offset * MINUTE_MS)
        .slice(0, length)
        .replace('T', rng.pick(['T', 't', ' ']));
      const text = wallClock + rng.pick(['', ' ']) + zone;
      expect(parseAt(text), text).toEqual({ timeMs: timeMs - (timeMs % unitMs) });
      expect(refusalOf(wallClock)).toContain('has no time zone');
    }
  });

  test(`damaged input gives a time with an explicit zone, or one printable line (seed ${seed})`, () => {
    const rng = new Rng(seed);
    const pieces = [...'0123456789-+:.,/ TZb\n\0\x1b\u202e\ud800', 'UTC', '9'.repeat(200), ''];
    for (let round = 0; round < 2000; round++) {
      const chars = [...rng.pick(['2026-03-01T12:00:00.123Z', '2026-03-01 14:00 +02:00', 'b17'])];
      for (let edits = rng.range(1, 3); edits > 0; edits--) {
        chars.splice(rng.range(0, chars.length), rng.range(0, 1), rng.pick(pieces));
      }
      const text = chars.join('');
      expect(refusalOf(text), text).toMatch(/^(accepted as \{("id":"b\d+"|"timeMs":-?\d+)\}|--at: [ -~]{1,400})$/);
      if (refusalOf(text).includes('timeMs')) expect(text).toMatch(/Z|UTC|:.*[+-]/s);
    }
  });
});

describe('selectBackup', () => {
  const backups: BackupSummary[] = [
    { id: 'b3', timeMs: NOON + 250, kind: 'full', addedBytes: 1 },
    { id: 'b4', timeMs: NOON + MINUTE_MS, kind: 'incremental', addedBytes: 1 },
    { id: 'b5', timeMs: NOON + 180 * MINUTE_MS, kind: 'recovery', addedBytes: 1 },
  ];
  const select = async (at: string | undefined, all = backups) => {
    const lines: string[] = [];
    const { id } = await selectBackup({ list: async () => all }, at, (line) => lines.push(line));
    return { id, lines };
  };

  test('selects the last cut at or before the time, and prints it', async () => {
    expect(await select('2026-03-01 12:00:59.999Z')).toEqual({
      id: 'b3',
      lines: ['Using backup b3 of 2026-03-01T12:00:00.250Z, the last one at or before 2026-03-01T12:00:59.999Z.'],
    });
    for (const { id, timeMs } of backups) {
      expect((await select(formatTime(timeMs))).id).toBe(id);
      expect((await select(id)).id).toBe(id);
    }
  });

  test('warns of a much older cut, and of a recovery', async () => {
    expect((await select('2026-03-01 14:01Z')).lines[1]).toMatch(/^WARNING: b4 is 2h 0m older .* next backup is b5/);
    expect(await select(undefined)).toMatchObject({
      id: 'b5',
      lines: [expect.stringContaining('latest'), expect.stringMatching(/^WARNING: b5 .* not a consistent cut/)],
    });
  });

  test('names the first backup if there is no match', async () => {
    await expect(select('2026-03-01 12:00Z')).rejects.toMatchObject({
      code: 'BACKUP_NOT_FOUND',
      message: expect.stringContaining('The first is b3 of 2026-03-01T12:00:00.250Z.'),
    });
    await expect(select('b2')).rejects.toThrow('There is no backup b2. The first is b3 and the latest is b5');
    await expect(select(undefined, [])).rejects.toThrow('no completed backup');
  });
});
