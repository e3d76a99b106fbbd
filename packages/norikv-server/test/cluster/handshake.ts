// Identifies the node that dialled a peer connection from its hello message (docs/formats/peer-connection.md).

const MAGIC = 'NORIPEER';
/** Magic, version, length of the body. */
const HEAD_BYTES = MAGIC.length + 1 + 2;

/** The id of the dialling node. Undefined if more bytes are needed; empty if this is not a peer connection. */
export const dialledBy = (bytes: Buffer): string | undefined => {
  if (bytes.length < HEAD_BYTES) return undefined;
  if (bytes.toString('latin1', 0, MAGIC.length) !== MAGIC) return '';
  const end = HEAD_BYTES + bytes.readUInt16LE(MAGIC.length + 1);
  if (bytes.length < end) return undefined;
  // The body starts with the lane, the cluster id and the dialling node's id.
  const cluster = HEAD_BYTES + 1;
  const from = cluster + 1 + bytes[cluster]!;
  return bytes.toString('utf8', from + 1, from + 1 + bytes[from]!);
};

/** Whether a connection with these first bytes is a bulk lane. TLS hides that, so a random byte of it selects half. */
export const isBulkLane = (head: Buffer): boolean =>
  head.toString('latin1', 0, MAGIC.length) === MAGIC ? head[HEAD_BYTES] === 2 : head[20]! % 2 === 0;
