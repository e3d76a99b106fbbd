// `--at ID|TIME`. A time must name its zone, because a wrong guess would silently restore other data.
import { BackupError } from '../../backup/backup-error.js';
import type { BackupSummary } from '../../backup/repository/backup.js';
import { type BackupSelector, findBackup, hasId, type Selectable } from '../../backup/select-backup.js';
import { shown, trimmed } from '../../config/text.js';
import { type CommandFailure, usageFailure } from '../failure.js';
import { writeError } from '../output.js';
import { formatDuration } from '../units.js';

/** A cut that precedes the requested time by more than this deserves a warning. */
const GAP_WARNING_MS = 5 * 60_000;
const MINUTE_MS = 60_000;

const ID = /^(?:([0-9A-F]{8,32})\/)?B0*(\d{1,15})$/;
/** ISO 8601, also with spaces. `Date.parse` alone would guess at other forms, and take a missing zone for the local one. */
const TIME = /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d)(?::(\d\d)(?:[.,](\d+))?)?(?!\d) ?(.*))?$/;
const ZONE = /^(?:Z|UTC|GMT|([+-]\d\d)(?::?(\d\d))?)$/;

/** RFC 3339 in UTC. It has milliseconds, so that `--at` with the time of a backup selects that backup. */
export const formatTime = (timeMs: number): string => new Date(timeMs).toISOString();

/** Undefined for the latest backup. @throws CommandFailure */
export const parseAt = (text = 'latest', option = '--at', otherForms = ''): BackupSelector | undefined => {
  const clean = trimmed(text).toUpperCase();
  if (clean === 'LATEST') return undefined;
  const [, cluster, sequence] = ID.exec(clean) ?? [];
  if (sequence !== undefined) return { id: `b${sequence}`, ...(cluster && { cluster: cluster.toLowerCase() }) };
  return { timeMs: parseZonedTime(option, text, `${otherForms}a backup ID such as b17, or `) };
};

/** Returns Unix milliseconds. @param otherForms what else the option allows, for the error @throws CommandFailure */
export const parseZonedTime = (option: string, text: string, otherForms = ''): number => {
  const refusal = (reason: string): CommandFailure => usageFailure(`${option}: ${shown(text)} ${reason}`);
  const [, date, minute, second = '00', fraction = '', zone] = TIME.exec(trimmed(text).toUpperCase()) ?? [];
  if (date === undefined) {
    throw refusal(
      `is not allowed; allowed: ${otherForms}a time with a zone, such as ` +
        '2026-03-01T14:30:00Z or "2026-03-01 15:30 +01:00"',
    );
  }
  const wallClock = `${date}T${minute ?? '00:00'}:${second}.${fraction.padEnd(3, '0').slice(0, 3)}`;
  // Date turns February 30 into March 2.
  if (new Date(`${wallClock}Z`).toJSON() !== `${wallClock}Z`) {
    throw refusal('is not a possible date and time; the order is YEAR-MONTH-DAY HOUR:MINUTE:SECOND');
  }
  const stem = wallClock.replace(/\.000$/, '');
  if (zone === undefined) {
    const [start, end] = [stem, stem.replace('00:00:00', '23:59:59')].map(inLocalZone);
    throw refusal(
      `has no time of day; write ${start} for the start of that day on this machine, or ${end} for its end`,
    );
  }
  if (zone === '') throw refusal(`has no time zone; write ${spellings(stem)}`);
  const offset = ZONE.exec(zone);
  const timeMs = offset === null ? Number.NaN : Date.parse(`${wallClock}${offset[1] ?? '+00'}:${offset[2] ?? '00'}`);
  if (!Number.isNaN(timeMs)) return timeMs;
  if (/^[AP]\.?M\b/.test(zone)) throw refusal('has AM or PM; write the hour from 0 to 23, and then a zone such as Z');
  throw refusal(`has an unknown or ambiguous time zone; write ${spellings(stem)}`);
};

/** Appends the offset that this machine has at that time. */
const inLocalZone = (wallClock: string): string => {
  const minutes = -Math.round(new Date(wallClock).getTimezoneOffset());
  if (minutes === 0) return `${wallClock}Z`;
  return `${wallClock}${minutes < 0 ? '-' : '+'}${formatTime(Math.abs(minutes) * MINUTE_MS).slice(11, 16)}`;
};

const spellings = (wallClock: string): string => {
  const local = inLocalZone(wallClock);
  const other = local.endsWith('Z')
    ? `your offset as in ${wallClock}+02:00 for local time`
    : `${local} for this machine's zone`;
  return `${wallClock}Z for UTC, or ${other}`;
};

/** Selects this backup with `--at`, whatever else is added to the destination. */
export const qualifiedId = ({ clusterId, id }: Selectable): string => `${clusterId}/${id}`;

const nameOf = ({ id, timeMs }: BackupSummary): string => `${id} of ${formatTime(timeMs)}`;

/**
 * The backup that `--at` names, or the latest. Prints the choice, and warns if it may not be what the operator expects.
 * @throws CommandFailure, or BackupError `BACKUP_NOT_FOUND`
 */
export const selectBackup = async <T extends Selectable>(
  repository: { list(): Promise<readonly T[]> },
  at: string | undefined,
  print: (line: string) => void = writeError,
  option = '--at',
): Promise<T> => {
  const selector = parseAt(at, option);
  const backups = await repository.list();
  const backup = findBackup(backups, selector);
  if (backup === undefined) throw new BackupError('BACKUP_NOT_FOUND', describeMissing(backups, selector));
  // A replaced cluster can have taken backups while its successor did.
  const namesakes = selector !== undefined && 'id' in selector ? backups.filter((each) => hasId(each, selector)) : [];
  if (namesakes.length > 1 && namesakes.at(-1)!.clusterId !== backup.clusterId) {
    const choices = namesakes.map((each) => `${qualifiedId(each)} of ${formatTime(each.timeMs)}`);
    throw usageFailure(`${option}: several clusters have a backup ${backup.id}; write ${choices.join(', or ')}`);
  }

  if (selector === undefined) print(`Using the latest backup, ${nameOf(backup)}.`);
  else if ('id' in selector) print(`Using backup ${nameOf(backup)}.`);
  else {
    print(`Using backup ${nameOf(backup)}, the last one at or before ${formatTime(selector.timeMs)}.`);
    const gapMs = selector.timeMs - backup.timeMs;
    const place = backups.indexOf(backup);
    const next = backups[place + 1];
    const misdated = backups.find(
      ({ timeMs, clusterId }, at) =>
        clusterId === backup.clusterId && (at < place ? timeMs > backup.timeMs : timeMs < backup.timeMs),
    );
    if (misdated !== undefined) {
      print(
        `WARNING: ${backup.id} and ${nameOf(misdated)} are dated out of order, so the cluster's clock was wrong for ` +
          'one of them. IDs give the true order; see `norikv backup list`.',
      );
    }
    if (gapMs > GAP_WARNING_MS) {
      print(
        `WARNING: ${backup.id} is ${formatDuration(gapMs)} older than the requested time, and lacks any writes made ` +
          `in between. ${next === undefined ? 'There is no later backup' : `The next backup is ${nameOf(next)}`}.`,
      );
    }
  }
  const current = backups.at(-1)!.clusterId;
  if (backup.clusterId !== current) print(`It is of cluster ${backup.clusterId}, which ${current} has replaced.`);
  if (backup.kind === 'recovery') {
    print(
      `WARNING: ${backup.id} was read from the survivors of a quorum loss, and is not a consistent cut. ` +
        'Acknowledged writes may be missing, and failed writes may appear.',
    );
  }
  return backup;
};

export const describeMissing = (backups: readonly BackupSummary[], selector: BackupSelector | undefined): string => {
  const first = backups[0];
  const last = backups.at(-1);
  if (first === undefined || last === undefined || selector === undefined) {
    return 'The repository has no completed backup. Take one with `norikv backup`.';
  }
  return 'id' in selector
    ? `There is no backup ${selector.id}${selector.cluster ? ` of cluster ${selector.cluster}` : ''}. The first is ${first.id} and the latest is ${last.id}; ` +
        '`norikv backup list` shows all.'
    : `There is no backup at or before ${formatTime(selector.timeMs)}. The first is ${nameOf(first)}.`;
};
