// The health check of the limits that users share. deploy/prometheus/norikv.rules.yaml has the same threshold.
import type { LimitUse } from '../../domain/holders.js';
import { LIMITS } from '../../domain/memory-limits.js';
import type { Condition } from './condition.js';

const WARNING_SHARE = 0.8;

/** Every bulk load fills the budgets, and the deduplication tables have a check of their own. */
export const isMonitored = ({ limit }: LimitUse): boolean =>
  LIMITS[limit].sharing === 'reserve' && limit !== 'dedupBytes';

/** Every user may read the health, so it names none. */
export const limitConditions = ({ limits = [] }: { readonly limits?: readonly LimitUse[] | undefined }): Condition[] =>
  limits
    .filter((use) => isMonitored(use) && use.used > WARNING_SHARE * use.max)
    .map(({ limit, used, max }) => ({
      code: 'LIMIT_NEAR',
      subject: limit,
      isCritical: false,
      message: `Clients hold ${Math.round((100 * used) / max)}% of the limit '${limit}' on this node: ${used} of ${max}.`,
      advice: 'Check for a client that leaks them. With users, norikv top --keys names the largest holders.',
    }));
