// The state of a split in the output of `norikv split` and `norikv status`.
import type { SplitStatus as SplitMessage } from 'norikv-protocol';
import type { SplitStatus } from '../../ports/monitoring.js';
import { formatBytes, formatDuration } from '../units.js';

/** By the numbers of `SplitPhase`, so that commands which contact no node do not load the protocol package. */
const PHASES = ['none', 'none', 'planned', 'copying', 'restarting', 'done', 'cancelled', 'failed'] as const;

/** The form that `/health` has too. */
export const splitStatusOf = ({ $typeName: _, startsInMs, ...split }: SplitMessage): SplitStatus => ({
  ...split,
  phase: PHASES[split.phase] ?? 'none',
  revision: Number(split.revision),
  copiedBytes: Number(split.copiedBytes),
  totalBytes: Number(split.totalBytes),
  ...(startsInMs !== undefined && { startsInMs: Number(startsInMs) }),
});

export const describeSplit = (split: SplitStatus): string => {
  const { phase, groups, automatic, copiedBytes, totalBytes, startsInMs } = split;
  const start = startsInMs === undefined ? 'waiting' : `in ${formatDuration(startsInMs)} at the earliest`;
  const copied = copiedBytes < totalBytes ? `: ${formatBytes(copiedBytes)} of ${formatBytes(totalBytes)}` : '';
  return {
    none: automatic
      ? 'automatic, an hour after there are two more members than replicas'
      : 'only with norikv split --force',
    planned: `planned into ${groups} groups, ${start}`,
    copying:
      totalBytes > 0 && copied === ''
        ? `copied into ${groups} groups, waiting for the replicas to catch up`
        : `copying into ${groups} groups${copied}`,
    restarting: `changing to ${groups} groups`,
    done: 'done',
    cancelled: 'cancelled, only with norikv split',
    failed: 'failed',
  }[phase];
};
