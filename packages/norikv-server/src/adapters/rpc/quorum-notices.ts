// Tells a pipeline's client that the node cannot reach a quorum. A proxy sends a health check to any node, and answers
// pings itself, so neither describes the stream.
import { create, toBinary } from '@bufbuild/protobuf';
import { frameMessage, type ResultFrame, ResultFrameSchema } from 'norikv-protocol';

export const quorumNotice = (noQuorum: boolean): ResultFrame => create(ResultFrameSchema, { noQuorum });

/** The notice as a prefixed gRPC message. */
export const framedQuorumNotice = (noQuorum: boolean): Uint8Array =>
  frameMessage(toBinary(ResultFrameSchema, quorumNotice(noQuorum)));
