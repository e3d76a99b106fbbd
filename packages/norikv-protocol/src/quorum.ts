// How a node tells its callers that it cannot reach a majority of the nodes (README, "Writing a client").

/** With this request header, `Kv.Pipeline` sends a frame with `no_quorum` first, and at each change. */
export const QUORUM_NOTICES_HEADER = 'norikv-quorum-notices';
/** The response header of such a pipeline: `true` if the node is ready and has a quorum, or else `false`. */
export const READY_HEADER = 'norikv-ready';
/** The response header of a health check. */
export const QUORUM_HEADER = 'norikv-quorum';
/** Its only value. A node that has a quorum omits the header. */
export const QUORUM_LOST = 'lost';
