// Tells the callers of the client port that the node cannot reach a quorum, on the call that they are waiting for.
// A proxy sends a health check to any node, and answers pings itself, so neither describes that call.
import { create, toBinary } from '@bufbuild/protobuf';
import { createContextKey, type Interceptor } from '@connectrpc/connect';
import type { Clock, TimerHandle } from 'nori-io';
import { frameMessage, Kv, QUORUM_HEADER, QUORUM_LOST, type ResultFrame, ResultFrameSchema } from 'norikv-protocol';
import type { QuorumSignal } from '../../core/cluster/quorum-signal.js';
import { connectError } from './error-details.js';

/** What the node can serve alone, such as a stale read, gets this long. */
const GRACE_MS = 100;
const READS: ReadonlySet<unknown> = new Set([Kv.method.get, Kv.method.scan, Kv.method.openView, Kv.method.closeView]);
const NO_QUORUM = 'This node cannot reach a majority of the nodes.';

/** Whether the call has `QUORUM_REQUIRED_QUERY`. */
export const REQUIRES_QUORUM = createContextKey(false);

export const quorumNotice = (noQuorum: boolean): ResultFrame => create(ResultFrameSchema, { noQuorum });

/** The notice as a prefixed gRPC message. */
export const framedQuorumNotice = (noQuorum: boolean): Uint8Array =>
  frameMessage(toBinary(ResultFrameSchema, quorumNotice(noQuorum)));

const refusal = (isRead: boolean): Error => {
  const error = isRead
    ? connectError('QUORUM_UNAVAILABLE', `${NO_QUORUM} Retry at another node.`)
    : connectError(
        'COMMIT_TIMEOUT',
        `${NO_QUORUM} A write may still be applied. Retry at another node, with the same client ID and sequence.`,
      );
  error.metadata.set(QUORUM_HEADER, QUORUM_LOST);
  return error;
};

/** Ends the unary calls that require a quorum while the node has none. Such a call has no other way to learn it. */
export const quorumInterceptor =
  (quorum: QuorumSignal, clock: Clock): Interceptor =>
  (next) =>
  (request) => {
    if (request.stream || !request.contextValues.get(REQUIRES_QUORUM)) return next(request);
    return new Promise((resolve, reject) => {
      const arrivedMs = clock.monotonic();
      let timer: TimerHandle | undefined;
      const stop = quorum.watch((isLost) => {
        timer?.cancel();
        if (!isLost) return;
        const leftMs = Math.max(0, arrivedMs + GRACE_MS - clock.monotonic());
        timer = clock.setTimer(leftMs, () => reject(refusal(READS.has(request.method))));
      });
      void next(request)
        .then(resolve, reject)
        .then(() => {
          stop();
          timer?.cancel();
        });
    });
  };
