// The client IDs that a node assigns to forwarded writes without one (docs/rules.md, 9). Many programs share such an
// ID, so a reader of the log must be able to tell it from a client's own.
import { LIMITS } from 'norikv-protocol';
import { toHex } from '../codec/hex.js';

/** The bytes of "nori", and two zeros. */
const ASSIGNED_PREFIX = '6e6f72690000';

export const newAssignedId = (randomBytes: (length: number) => Uint8Array): string =>
  ASSIGNED_PREFIX + toHex(randomBytes(LIMITS.clientIdBytes)).slice(ASSIGNED_PREFIX.length);

/** False also for an ID that a node below feature level 14 has assigned. */
export const isAssignedId = (clientId: string): boolean => clientId.startsWith(ASSIGNED_PREFIX);
