// Size limits of the wire format.
export const ID_BYTES_MAX = 128;
export const ZONE_BYTES_MAX = 64;
export const CLUSTER_BYTES_MAX = 64;
/** A realm follows the cluster name and a slash, within {@link CLUSTER_BYTES_MAX}. */
export const REALM_BYTES_MAX = 32;
/** Enough for `[v6]:port` with a scope ID. */
export const ADDRESS_BYTES_MAX = 80;
/** Accusers listed in a dead message. */
export const ACCUSERS_MAX = 5;
/** Messages in one packet. */
export const MESSAGES_PER_PACKET_MAX = 1_024;
/** Largest frame on a stream: 10,000 members with full metadata. */
export const FRAME_BYTES_MAX = 16 * 2 ** 20;
export const NACK_WAIT_MAX_MS = 10_000;
/** Size of an encrypted envelope: version, kind, key ID, nonce and tag. A plaintext envelope is smaller. */
export const ENVELOPE_BYTES_MAX = 1 + 1 + 4 + 12 + 16;
/** Members in one push-pull. */
export const RECORDS_MAX = 65_535;
