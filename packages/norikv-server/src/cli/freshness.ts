// The --consistency and --max-staleness options of `get` and `scan`.

import type { Command } from 'commander';
import { CONSISTENCIES } from '../domain/kv/read.js';
import { parseChoice, parseDurationMs } from './arguments.js';
import { usageFailure } from './failure.js';

export interface FreshnessFlags {
  readonly consistency: string;
  readonly maxStaleness?: string;
}

export const addFreshness = (command: Command): Command =>
  command
    .option('--consistency <LEVEL>', `read consistency: ${CONSISTENCIES.join(', ')}`, 'linearizable')
    .option('--max-staleness <TIME>', 'maximum staleness with stale_ok, such as 500ms or 30s (default: unbounded)');

/** Converts the flags to SDK read options. */
export const parseFreshness = ({ consistency: level, maxStaleness }: FreshnessFlags) => {
  const consistency = parseChoice('--consistency', level, CONSISTENCIES);
  if (maxStaleness === undefined) return { consistency };
  if (consistency !== 'stale_ok') throw usageFailure('--max-staleness requires --consistency stale_ok');
  return { consistency, maxStalenessMs: parseDurationMs('--max-staleness', maxStaleness) };
};
