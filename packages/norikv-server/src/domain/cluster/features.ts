// What the nodes of a cluster can read. While a cluster is upgraded node by node, older nodes go on applying the same log: they must
// never meet an entry, a mark, a snapshot or a command that they do not know. So each node registers its *feature level* with its version,
// and new forms are written only once all nodes of the cluster have reached theirs. What a replica decides never depends on the level
// that its node happens to know, but on the form of what it applies: forms are read for ever, each by its own rules.
//
//   level 1   entries of format 1, marks of format 2, the meta commands from `form` to `replicate`
//   level 2   entries of format 2, marks of format 3: shards remember clients that they have forgotten
//   level 3   shards may share groups: the state of format 3, marks of format 4; the tables of a group are sent in parts
//
// Nodes below the level of their cluster are not taken in (meta-state.ts), so a level that was reached stays.
import type { MetaCommand } from './meta-command.js';

/** Of this software. */
export const FEATURE_LEVEL = 3;
/** From which on a shard's entries may have format 2. */
export const EVICTED_CLIENTS_LEVEL = 2;
/** From which on the tables of a group may be sent in parts. */
export const SNAPSHOT_PARTS_LEVEL = 3;

/** From which level on a command may be proposed. */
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
};

const SUFFIX = /[+.]level\.(\d+)$/;

/** A version as nodes register it: with the level as build metadata, as semantic versions have it. */
export const registeredVersion = (version: string, level = FEATURE_LEVEL): string =>
  `${version}${version.includes('+') ? '.' : '+'}level.${level}`;

/** The version that people know. */
export const plainVersion = (registered: string): string => registered.replace(SUFFIX, '');

/** The level of a node that registered so. Without one: 1. */
export const levelOf = (registered: string): number => Number(SUFFIX.exec(registered)?.[1] ?? 1);
