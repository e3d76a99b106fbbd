// Logs why this node and another cannot read each other's gossip, and how to fix it.
import type { Clock } from 'nori-io';
import type { KeyMismatch } from 'nori-swim';
import { parseAddress } from '../../config/address.js';
import type { Logger } from '../../ports/logger.js';
import { EpisodeFilter } from '../peer/episode-filter.js';
import { MIGRATE } from '../peer/peer-security.js';

const SAME_KEYS = "Each node's gossip.key must contain the first key of all others. Copy the file from a member";

const MESSAGES: Readonly<Record<KeyMismatch['problem'], string>> = {
  'unknown-key': `Another node encrypts its gossip with a key that is not in this node's gossip.key. ${SAME_KEYS}`,
  'not-encrypted': `Another node gossips in plaintext, but this node has --tls require. ${MIGRATE}`,
  rejected:
    "Another node cannot read this node's gossip, because it has another gossip.key or --tls mode. " +
    `${SAME_KEYS}. ${MIGRATE}`,
  closed:
    'A node in --join closed the connection without responding to encrypted gossip. ' +
    'Check whether it is stopping or overloaded',
};
const NO_KEYS =
  'Another node encrypts its gossip, but this node has no gossip.key. ' +
  `Start this node with --certs-dir and its directory from \`norikv cert node\`. ${MIGRATE}`;

/** Returns a listener that logs each problem of each host once. */
export const logKeyMismatches = (
  clock: Clock,
  logger: Logger,
  { hasKeys }: { readonly hasKeys: boolean },
): ((mismatch: KeyMismatch) => void) => {
  const episodes = new EpisodeFilter(clock);
  return ({ address, problem }) => {
    if (!episodes.begins(`${parseAddress(address)?.host} ${problem}`)) return;
    logger.warn({ address, reason: problem }, problem === 'unknown-key' && !hasKeys ? NO_KEYS : MESSAGES[problem]);
  };
};
