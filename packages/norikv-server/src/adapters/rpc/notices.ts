// Tells a pipeline's client whether the node can reach a quorum, and which role it has. A proxy sends a health check to
// any node, and answers pings itself, so neither describes the stream.
import { create, toBinary } from '@bufbuild/protobuf';
import {
  frameMessage,
  QUORUM_NOTICES_HEADER,
  type ResultFrame,
  ResultFrameSchema,
  ROLE_NOTICES_HEADER,
} from 'norikv-protocol';
import type { QuorumSignal } from '../../core/cluster/quorum-signal.js';
import type { RoleMonitor } from '../../core/cluster/role-monitor.js';

export interface NoticeSources {
  readonly quorum: QuorumSignal;
  /** Default: the node reports no role. */
  readonly roles?: RoleMonitor | undefined;
}

/** Sends the states that a stream's headers ask for, and then each change. Returns the function that stops it. */
export const sendNotices = (
  sources: NoticeSources,
  hasHeader: (name: string) => boolean,
  send: (notice: ResultFrame) => void,
): (() => void) => {
  const quorum = hasHeader(QUORUM_NOTICES_HEADER) ? sources.quorum : undefined;
  const roles = hasHeader(ROLE_NOTICES_HEADER) ? sources.roles : undefined;
  // The signal itself reports a quorum that is already lost.
  const first = { ...(quorum?.isLost === false && { noQuorum: false }), ...(roles && { role: roles.check() }) };
  const stopQuorum = quorum?.watch((noQuorum) => send(create(ResultFrameSchema, { noQuorum })));
  const stopRoles = roles?.watch((role) => send(create(ResultFrameSchema, { role })));
  // nginx with TLS holds back the response headers until a frame follows them, and SDKs wait for those.
  if (Object.keys(first).length > 0) send(create(ResultFrameSchema, first));
  return () => {
    stopQuorum?.();
    stopRoles?.();
  };
};

/** The notice as a prefixed gRPC message. */
export const framedNotice = (notice: ResultFrame): Uint8Array => frameMessage(toBinary(ResultFrameSchema, notice));
