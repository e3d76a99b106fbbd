// The envelope of the views that clients hold (`peer.v1.ViewEnvelope`).
import { crc32c, writeU32LE } from 'nori-io';
import { decodeViewEnvelope, encodeViewEnvelope, LIMITS } from 'norikv-protocol';
import { malformedView, type View } from '../../domain/kv/view.js';
import { invalid } from './validation.js';

/** The checksum's tag and its four bytes. */
const CHECKSUM_END = 5;

const checksumOf = (bytes: Uint8Array): number => crc32c(bytes.subarray(CHECKSUM_END));

export const encodeView = ({ kind, user, state }: View, clusterId: Uint8Array): Uint8Array => {
  const bytes = encodeViewEnvelope({ checksum: 0, clusterId, user, state: { case: kind, value: state } });
  writeU32LE(bytes, 1, checksumOf(bytes));
  return bytes;
};

/** The state refers to `bytes`. @throws NodeError `INVALID_ARGUMENT` */
export const decodeView = (bytes: Uint8Array, ownClusterId: Uint8Array): View => {
  const envelope = bytes.length > LIMITS.viewBytesMax ? undefined : decodeViewEnvelope(bytes);
  if (envelope === undefined) throw malformedView();
  const { checksum, clusterId, user, state } = envelope;
  if (checksum !== checksumOf(bytes) || state.case === undefined) throw malformedView();
  if (ownClusterId.some((byte, at) => byte !== clusterId[at])) {
    throw invalid('The view belongs to another cluster. Open a new one.');
  }
  return { kind: state.case, user, state: state.value };
};
