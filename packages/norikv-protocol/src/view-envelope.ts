// Converts `peer.v1.ViewEnvelope` for the server's inner layers, which do not import the protobuf runtime.
import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import { type ViewEnvelope, ViewEnvelopeSchema } from './gen/peer/v1/view_envelope_pb.js';

type Fields = Omit<ViewEnvelope, '$typeName' | '$unknown'>;

/** Only nodes use it. */
export const encodeViewEnvelope = (fields: Fields): Uint8Array =>
  toBinary(ViewEnvelopeSchema, create(ViewEnvelopeSchema, fields));

/** Only nodes use it. @returns undefined if the bytes are malformed */
export const decodeViewEnvelope = (bytes: Uint8Array): Fields | undefined => {
  try {
    return fromBinary(ViewEnvelopeSchema, bytes);
  } catch {
    return undefined;
  }
};
