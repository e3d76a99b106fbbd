// Feature levels. During a rolling upgrade older nodes keep applying the same logs, so they must never meet an entry,
// applied state, snapshot or command that they cannot read. A node cannot just write the newest format that it knows:
// if an upgraded n1 logged a transaction, n2 with a release from before transactions could not apply that committed
// entry, nor any after it.
//
// Each node therefore registers its level (capabilities.ts), and a format is written only once all members have its
// level. A replica's decisions depend only on the format of what it applies, never on the level that its node currently
// knows. Every format stays readable with its own rules.
//
// - Level 1: entry format 1, applied state format 2, and the meta commands from `form` to `replicate`.
// - Level 2: entry format 2 and applied state format 3, which track evicted client sessions.
// - Level 3: groups of several shards (meta state format 3, applied state format 4), and snapshots sent in parts.
// - Level 4: users (the meta command `change-user`, meta state format 4).
// - Level 5: zones and reused node IDs (the meta commands `set-zone` and `replace-node`, meta state format 5).
// - Level 6: transactions and watch (the meta command `raise-level`, meta state format 6, entry format 3, applied state
//   format 5, and effect records in the storage).
// - Level 7: watch cursors with times. Only applications store them, so the cluster never rises to this level: nodes
//   issue such cursors while all members have it.
// - Level 8: expiry events and puts that keep the expiry (entry format 4, applied state format 6, effect record format
//   2, and the expiry index in the storage).
// - Level 9: workers (hosts.ts). They need no format, but older nodes would take each for a host.
// - Level 10: transactions over several shards (entry format 5, applied state format 7, effect record format 3, and the
//   peer call `transactions`).
// - Level 11: views, which are snapshots and callback transactions. An older node would ignore the view of a request.
//   Also shared locks (entry format 6, applied state format 8).
// - Level 12: the split of the only Raft group (its meta commands, meta state format 7, and the peer call `split`).
//   Also that group's raised limits, and the inherited table (entry format 7, applied state format 9).
// - Level 13: emptied replicas (applied state format 10, and the repair step `report`). A node stores that format only
//   until its next snapshot, so the cluster does not rise to this level for it. Also the boundary of a split, at which
//   watches continue (meta state format 8).
// - Level 14: a chosen replication factor and leader zones (the meta commands `set-replicas` and `set-leader-zones`, and
//   meta state format 9). Also assigned client IDs that differ from a client's own. Every release reads those, so the
//   cluster does not rise to this level for them: backups record since when all members have it.
//
// A cluster rises to level 3 as soon as all members have it. It rises to a higher level only when it first uses a
// feature of that level. Until then it can still be rolled back, and admits nodes of level 3.
//
// The meta group refuses nodes below the cluster's level (meta-state.ts), so the level never falls.
//
// A node with `hold-feature-level` registers that level in place of its own, so to the meta state machine of every
// release it is an older node. Whatever protects older nodes from a level therefore enforces the hold too, and the hold
// needs no format of its own. The entry that records a node's upgrade is also the one that records its hold. The hold
// is a setting because an older release could not read a new command, so releasing it takes a rolling restart.

/** The level of this build. */
export const FEATURE_LEVEL = 14;
/** The highest level that a cluster reaches by upgrades alone. */
export const AUTOMATIC_LEVEL_MAX = 3;
/** The level that allows entry format 2. */
export const EVICTED_CLIENTS_LEVEL = 2;
/** The level that allows snapshots to be sent in parts. */
export const SNAPSHOT_PARTS_LEVEL = 3;
/** The level that allows groups of several shards. */
export const SHARED_GROUPS_LEVEL = 3;
/** The level that allows users. */
export const USERS_LEVEL = 4;
/** The level that allows zones and reused node IDs. */
export const TOPOLOGY_LEVEL = 5;
/** The level that allows transactions and watch. */
export const TRANSACTIONS_LEVEL = 6;
/** The level of nodes that can resume a watch cursor with times. */
export const TIMED_CURSORS_LEVEL = 7;
/** The level that allows expiry events and puts that keep the expiry. */
export const EXPIRY_LEVEL = 8;
/** The level that allows further workers. */
export const WORKERS_LEVEL = 9;
/** The level that allows transactions over several shards. */
export const CROSS_SHARD_LEVEL = 10;
/** The level that allows snapshots, callback transactions and shared locks. */
export const VIEWS_LEVEL = 11;
/** The level that allows a split, and raised limits for the only group. */
export const SPLIT_LEVEL = 12;
/** The level of nodes whose replicas may delete their keys to make room for a snapshot. */
export const EMPTIED_REPLICAS_LEVEL = 13;
/** The level that allows watches to continue across a split. */
export const SPLIT_BOUNDARY_LEVEL = 13;
/** The level of nodes that mark the client IDs which they assign. */
export const MARKED_IDS_LEVEL = 14;
/** The level that allows an operator to choose the replication factor and the leader zones. */
export const TOPOLOGY_CHOICE_LEVEL = 14;
