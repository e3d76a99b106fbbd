// A node's rows on the scrub, repairs and the consistency check.
import type { CheckStatus, IntegrityStatus, RepairStatus, ScrubStatus } from '../src/ports/integrity.js';
import { count, duration, plural, share } from './format.js';

const ago = (atMs: number, nowMs: number): string => `${duration(nowMs - atMs)} ago`;

const scrubText = ({ isEnabled, progress, lastCompletedAtMs }: ScrubStatus, nowMs: number): string => {
  if (!isEnabled) return 'off';
  if (progress !== undefined) return `running, ${share(progress)}`;
  return lastCompletedAtMs === undefined ? 'not run yet' : `completed ${ago(lastCompletedAtMs, nowMs)}`;
};

const repairText = ({ damaged, repaired }: RepairStatus): string =>
  `${damaged.length === 0 ? 'none' : count(damaged.length)}${repaired === 0 ? '' : `, ${count(repaired)} repaired`}`;

const checkText = ({ passedAtMs, diverged }: CheckStatus, nowMs: number): string => {
  if (diverged.length > 0) return `${plural(diverged.length, 'replica')} diverged`;
  return passedAtMs === undefined ? 'none has passed' : `last passed ${ago(passedAtMs, nowMs)}`;
};

export const IntegrityRows = ({ status, nowMs }: { readonly status: IntegrityStatus; readonly nowMs: number }) => (
  <>
    <dt>Scrub</dt>
    <dd>{scrubText(status.scrub, nowMs)}</dd>
    <dt>Damaged replicas</dt>
    <dd class={status.repair.damaged.length > 0 ? 'bad' : ''}>{repairText(status.repair)}</dd>
    <dt>Consistency check</dt>
    <dd class={status.check.diverged.length > 0 ? 'bad' : ''}>{checkText(status.check, nowMs)}</dd>
  </>
);
