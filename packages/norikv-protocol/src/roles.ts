// How a node tells its callers what it can serve without forwarding (README, "Writing a client").

/** With this request header, `Kv.Pipeline` sends a frame with `role` first, and at each change. */
export const ROLE_NOTICES_HEADER = 'norikv-role-notices';
/** A node whose replicas are further behind does not have the role `FOLLOWER`. */
export const FOLLOWER_STALENESS_MS = 1000;
