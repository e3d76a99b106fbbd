import { LIMITS, successorClusterId } from 'norikv-protocol';
import { toHex } from '../codec/hex.js';

/** A new ID, as hex, for a cluster that replaces `formerId`. Clients follow it; nodes treat it as another cluster. */
export const successorId = (formerId: string, randomBytes: (length: number) => Uint8Array): string =>
  successorClusterId(formerId, toHex(randomBytes(LIMITS.clusterIdBytes)));
