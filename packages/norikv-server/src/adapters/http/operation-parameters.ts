// Parses the parameters of an operation, from a URL or a batch.

import { LIMITS } from 'norikv-protocol';
import { excerpt } from '../../domain/excerpt.js';
import { CONSISTENCIES } from '../../domain/kv/read.js';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import type { ReadFreshness } from '../../ports/kv.js';
import { choiceParameter, countParameter, durationParameter } from './query.js';
import { parseVersion } from './version-text.js';

/** The conditions that the store checks atomically. */
export interface NodeCondition {
  readonly ifAbsent: boolean;
  readonly ifVersion: Version | undefined;
}

const FRESHEST = 'to read the latest value, omit it and consistency=stale_ok';
const FOR_EVER = 'omit it for a key that does not expire';

/** `consistency` and `max_staleness_ms`. @throws NodeError `INVALID_ARGUMENT` */
export const freshnessOf = (parameters: ReadonlyMap<string, string>): ReadFreshness => ({
  consistency: choiceParameter('consistency', parameters.get('consistency'), CONSISTENCIES, 'linearizable'),
  maxStalenessMs: durationParameter('max_staleness_ms', parameters.get('max_staleness_ms'), FRESHEST),
});

/** `ttl_ms`; 0: the key does not expire. @throws NodeError `INVALID_ARGUMENT` */
export const ttlOf = (parameters: ReadonlyMap<string, string>): number =>
  durationParameter('ttl_ms', parameters.get('ttl_ms'), FOR_EVER);

/** `ttl_ms`, `keep_ttl` and `expires_at_ms` of a put. @throws NodeError `INVALID_ARGUMENT` */
export const expiryOf = (
  parameters: ReadonlyMap<string, string>,
): { ttlMs: number; keepTtl: boolean; expiresAtMs?: number } => {
  const ttlMs = ttlOf(parameters);
  const keepTtl = choiceParameter('keep_ttl', parameters.get('keep_ttl'), ['true', 'false'], 'false') === 'true';
  if (keepTtl && ttlMs !== 0) throw new NodeError('INVALID_ARGUMENT', 'keep_ttl and ttl_ms are mutually exclusive');
  const expiresAtMs = countParameter('expires_at_ms', parameters.get('expires_at_ms'), LIMITS.expiresAtMsMax, FOR_EVER);
  if (expiresAtMs === 0) return { ttlMs, keepTtl };
  if (keepTtl || ttlMs !== 0)
    throw new NodeError('INVALID_ARGUMENT', 'expires_at_ms, ttl_ms and keep_ttl are mutually exclusive');
  return { ttlMs, keepTtl, expiresAtMs };
};

/** `if_absent` and `if_version`. @throws NodeError `INVALID_ARGUMENT` */
export const nodeConditionOf = (parameters: ReadonlyMap<string, string>): NodeCondition => ({
  ifAbsent: choiceParameter('if_absent', parameters.get('if_absent'), ['true', 'false'], 'false') === 'true',
  ifVersion: versionParameter(parameters.get('if_version')),
});

const versionParameter = (text: string | undefined): Version | undefined => {
  const version = text === undefined ? undefined : parseVersion(text);
  if (text === undefined || version !== undefined) return version;
  throw new NodeError(
    'INVALID_ARGUMENT',
    `if_version is '${excerpt(text)}': must be term.index, as in the header Norikv-Version`,
  );
};
