// Decides whether the cluster may use a feature level, and explains why not: a member is too old, or holds the level.
import { NodeError } from '../node-error.js';
import type { NodeCapabilities } from './capabilities.js';
import {
  SHARED_GROUPS_LEVEL,
  SPLIT_LEVEL,
  TOPOLOGY_CHOICE_LEVEL,
  TOPOLOGY_LEVEL,
  TRANSACTIONS_LEVEL,
  USERS_LEVEL,
} from './features.js';
import { distinctHosts } from './hosts.js';
import type { MetaCommand, NodeDescription } from './meta-command.js';
import type { MetaState } from './meta-state.js';

/** A member, as far as feature levels concern it. */
export type NodeVersion = Pick<NodeDescription, 'id' | 'capabilities'>;

/** The level that each command requires. */
export const COMMAND_LEVELS: Readonly<Record<MetaCommand['type'], number>> = {
  form: 1,
  register: 1,
  join: 1,
  'remove-node': 1,
  'add-replica': 1,
  'remove-replica': 1,
  prefer: 1,
  decommission: 1,
  replicate: 1,
  'change-user': USERS_LEVEL,
  'set-zone': TOPOLOGY_LEVEL,
  'replace-node': TOPOLOGY_LEVEL,
  'raise-level': TRANSACTIONS_LEVEL,
  'begin-split': SPLIT_LEVEL,
  'abort-split': SPLIT_LEVEL,
  'commit-split': SPLIT_LEVEL,
  'cancel-split': SPLIT_LEVEL,
  'set-replicas': TOPOLOGY_CHOICE_LEVEL,
  'set-leader-zones': TOPOLOGY_CHOICE_LEVEL,
};

/** The level that a node with this setting holds. It cannot be below the formats that the cluster already has. */
export const effectiveHold = (configured: number, state: MetaState | undefined): number => {
  const hasSharedGroups = state?.settings?.groupCount !== state?.settings?.shardCount;
  return Math.max(configured, state?.level ?? 0, hasSharedGroups ? SHARED_GROUPS_LEVEL : 0);
};

/** Whether a node keeps the cluster below a level by a hold. */
export const holdsBelow = ({ isHeld, level }: NodeCapabilities, needed: number): boolean => isHeld && level < needed;

/** The members, with `self` as it runs now. Its setting applies before the meta group has registered it. */
export const membersWith = ({ nodes }: MetaState, self: NodeVersion | undefined): NodeVersion[] => {
  const others = [...nodes.values()].filter(({ id }) => id !== self?.id);
  return self === undefined ? others : [...others, self];
};

/** Describes the holds that keep the cluster below a level, and their release. Undefined if there is none. */
export const describeHolds = (needed: number, members: readonly NodeVersion[]): string | undefined => {
  const withHold = members.filter(({ capabilities }) => holdsBelow(capabilities, needed));
  if (withHold.length === 0) return undefined;
  const level = Math.min(...withHold.map(({ capabilities }) => capabilities.level));
  const ids = distinctHosts(withHold.map(({ id }) => id)).sort();
  return (
    `This needs feature level ${needed}, but the feature level is held at ${level} so that an upgrade can be rolled ` +
    `back. To release the hold, restart ${ids.join(', ')}${ids.length > 1 ? ' one at a time' : ''} without the ` +
    'setting hold-feature-level (NORIKV_HOLD_FEATURE_LEVEL).'
  );
};

/**
 * Why the cluster cannot use a level: `UNIMPLEMENTED`, or `UNAVAILABLE` while a registration is pending.
 * @param replaced a member that does not count, because it does not return to read the log
 */
export const levelRefusal = (
  needed: number,
  state: MetaState,
  self: NodeVersion | undefined,
  replaced?: string,
): NodeError | undefined => {
  const counts = ({ id }: NodeVersion): boolean => id !== replaced;
  const holds = describeHolds(needed, membersWith(state, self).filter(counts));
  if (holds !== undefined) return new NodeError('UNIMPLEMENTED', holds);
  if (needed <= state.supportedLevel) return undefined;
  if (state.nodes.size === 0) return new NodeError('UNAVAILABLE', 'This node has no meta state yet.');
  const old = [...state.nodes.values()].filter(counts).find(({ capabilities }) => capabilities.level < needed);
  if (old === undefined) return undefined;
  const { isKnown, isHeld, version } = old.capabilities;
  // A hold that remains here is that of this node's previous start.
  if (!isKnown || isHeld) {
    return new NodeError('UNAVAILABLE', `Node ${old.id} has not registered its version yet.`);
  }
  return new NodeError(
    'UNIMPLEMENTED',
    `Node ${old.id} runs version ${version}, which does not support this command. Upgrade it first.`,
  );
};
