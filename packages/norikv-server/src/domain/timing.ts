// Raft's timing, and every duration of the server that depends on it.
//
// The election timeout is also the longest time for which a follower refuses votes, and so bounds the leader's lease.
// A failover may be faster than these durations assume, but nothing relies on that.

/**
 * A follower gives up a silent leader after this time at the earliest. A leader without a quorum steps down after it,
 * and abandons a leadership transfer.
 */
export const ELECTION_TIMEOUT_MS = 1_000;

/**
 * The longest interval between heartbeats, and twice nori-raft's default. No group is quiesced under load, where fewer
 * heartbeats raise throughput by about 10% with 1,024 groups. A follower can learn of a commit this late, so `stale_ok`
 * reads can be as stale. 900 ms gives another 10% but slows failure detection.
 */
export const HEARTBEAT_MS = 0.3 * ELECTION_TIMEOUT_MS;

/** A read barrier under a working leader passes within this time, even if its round starts with the next heartbeat. */
export const HEARTBEAT_ROUND_MS = HEARTBEAT_MS + 100;

/** A working leader has been heard within this time, even if one heartbeat was late. */
export const TWO_HEARTBEATS_MS = 2 * HEARTBEAT_MS;

/** For a read barrier that is not to wait for an election: by then its leader has a quorum, or has stepped down. */
export const LEADER_CHECK_MS = 1.5 * ELECTION_TIMEOUT_MS;

/** The longest of the randomized timeouts. One election has replaced a lost leader by then. */
export const ELECTION_MS = 2 * ELECTION_TIMEOUT_MS;

/** One election, and a call to its winner. A shorter fault may be an ordinary failover, and raises no alarm. */
export const FAILOVER_MS = ELECTION_MS + ELECTION_TIMEOUT_MS;

/** Two elections, because the first may split the vote. A group that has a quorum has a leader by then. */
export const LEADER_WAIT_MS = 2 * ELECTION_MS;

/** Two elections, and a call to the winner: the timeout of an operation that must outlast any failover. */
export const SLOW_FAILOVER_MS = LEADER_WAIT_MS + ELECTION_TIMEOUT_MS;

/** How long the log waits for a proposal or a read. A group that has no leader for so long has no quorum. */
export const QUORUM_TIMEOUT_MS = 2 * SLOW_FAILOVER_MS;
