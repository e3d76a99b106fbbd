// Keeps a node without encryption keys out of a cluster whose members all encrypt (docs/rules.md).
//
// The meta leader decides before it proposes `join` or `replace-node`. It reads
// the registered capabilities, also of the members that are down. The state machine does not know the rule, because
// older members must apply every entry with the same result.
import { hostOf } from './hosts.js';
import type { NodeVersion } from './meta-command.js';

/** Why `newcomer` must not become a member. Undefined if it may. */
export const plaintextRefusal = (
  newcomer: NodeVersion,
  members: readonly (NodeVersion & { readonly incarnation?: string })[],
): string | undefined => {
  // An initial or restored member says nothing about its keys until it registers its first start.
  const uses = members.flatMap(({ capabilities, incarnation }) => (incarnation === '' ? [] : [capabilities.keyUse]));
  if (newcomer.capabilities.keyUse !== undefined || uses.length === 0) return undefined;
  if (!uses.every((use) => use === 'encrypted')) return undefined;
  return (
    `All members of the cluster encrypt their data, but node ${hostOf(newcomer.id)} has no encryption key. ` +
    'It has received no data. Start it ' +
    'with --encryption-key-file or --encryption-key-command. To store its data in plaintext, give it a key file ' +
    'with the single word plaintext.'
  );
};
