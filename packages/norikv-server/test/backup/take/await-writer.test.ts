import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { BackupError } from '../../../src/backup/backup-error.js';
import { awaitWriter, upToDateBackup } from '../../../src/backup/take/await-writer.js';

const STATE = { timeMs: 100_000, featureLevel: 1, users: Buffer.from('users') };
const CUT = { ...STATE, positions: new Map([[1, { index: 10 }]]) };

test.each([
  ['is later', { timeMs: 100_001 }, 11, true],
  ['is a little older, and has the same state', { timeMs: 90_000 }, 10, true],
  ['follows a split', { groupCount: 24 }, 1, true],
  ['lacks a write, whatever its time', { timeMs: 200_000 }, 9, false],
  ['lacks a change of the users', { timeMs: 90_000, users: Buffer.from('') }, 10, false],
  ['is too old to come from a working --follow', { timeMs: 1 }, 10, false],
  ['is a recovery', { kind: 'recovery' }, 10, false],
])('whether a backup that %s stands in', async (_, fields, index, isAccepted) => {
  const backup = { ...STATE, groupCount: 1, groups: new Map([[1, { position: { index } }]]), ...fields };
  const substitute = upToDateBackup({ startGroups: async () => {}, cut: async () => CUT }, async () => backup);
  expect(await substitute()).toBe(isAccepted ? backup : undefined);
});

test.each([
  [3_000, { writer: 'mine' }],
  [9_000, { code: 'REPOSITORY_LOCKED' }],
])('a wait of 5 s for a lock that is held for %i ms', async (heldMs, outcome) => {
  const clock = new VirtualClock();
  const freeAtMs = clock.monotonic() + heldMs;
  const open = async () =>
    clock.monotonic() >= freeAtMs ? 'mine' : Promise.reject(new BackupError('REPOSITORY_LOCKED', ''));
  const result = awaitWriter({ clock, waitMs: 5_000, open, onWaiting() {} }).catch((error) => error);
  await clock.advanceAsync(10_000);
  expect(await result).toMatchObject(outcome);
});
