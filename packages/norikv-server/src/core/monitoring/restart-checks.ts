// Turns the result of the restart check into health conditions and gauges.

import type { Meter } from 'nori-observe';
import { RESTART_CAUSES, type RestartCause, type RestartReport } from '../../ports/restart-check.js';
import type { Condition } from './condition.js';

const ADVICE: Readonly<Record<RestartCause, string>> = {
  config: 'Correct or restore the configuration file before this node stops.',
  'data-dir':
    'Undo the change before this node stops. If its data directory is damaged, replace the node with an empty one.',
  credentials: 'Correct or restore the file in certs-dir before this node stops. No restart is needed.',
  keys:
    'Do not restart this node: its memory may hold the only copy of the encryption key. Restore the key source from ' +
    'its stored copy. If the key is lost, take an encrypted backup now. Then replace one node at a time, each after ' +
    '`norikv status --safe-to-stop NODE --skip-restart-check`, or restore the backup if that never succeeds.',
  address: 'Correct the address in the configuration, or free its port, before this node stops.',
};

/** @param why an obstacle's message */
export const cannotRestart = (why: string): string => `This node could not start again: ${why}`;

/** Updates the gauges, and returns the conditions. */
export const sampleRestart = ({ obstacles }: RestartReport, meter: Meter): Condition[] => {
  const confirmed = obstacles.filter(({ isTentative }) => !isTentative);
  const help = '1 while the next start of the node would fail for this cause.';
  for (const cause of RESTART_CAUSES) {
    meter.gauge('norikv_restart_blocked', { cause }, { help }).set(Number(confirmed.some((o) => o.cause === cause)));
  }
  return confirmed.map(({ cause, message }) => ({
    code: 'RESTART_BLOCKED',
    subject: cause,
    isCritical: true,
    message: cannotRestart(message),
    advice: ADVICE[cause],
  }));
};
