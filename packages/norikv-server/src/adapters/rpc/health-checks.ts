import type { ServerHttp2Stream } from 'node:http2';
import { create, toBinary } from '@bufbuild/protobuf';
import type { Clock } from 'nori-io';
import { frameMessage, HealthCheckResponseSchema, QUORUM_HEADER, QUORUM_LOST } from 'norikv-protocol';
import type { QuorumSignal } from '../../core/cluster/quorum-signal.js';
import type { Readiness } from '../requests/readiness.js';
import { toStatus } from './health-service.js';
import { isGone } from './send-response.js';
import { PLAIN_HEAD, sendMessage } from './unary-stream.js';

export const HEALTH_CHECK_PATH = '/grpc.health.v1.Health/Check';

const EMPTY_REQUEST = frameMessage(new Uint8Array(0));

/**
 * Serves the SDKs' health checks without Connect.
 *
 * Each client checks a node that has owed a response for 200 ms, so a stall brings a check from every client. Through
 * Connect, those can take all CPU time, which keeps the responses late and the checks coming. So the checks of one event
 * loop iteration share one verdict and one encoded response. A request that is incomplete by then, or names a service,
 * takes the usual path.
 */
export class HealthChecks {
  readonly #clock: Clock;
  readonly #readiness: Readiness;
  readonly #quorum: QuorumSignal;
  readonly #waiting: { readonly stream: ServerHttp2Stream; readonly fallBack: () => void }[] = [];

  constructor(clock: Clock, readiness: Readiness, quorum: QuorumSignal) {
    this.#clock = clock;
    this.#readiness = readiness;
    this.#quorum = quorum;
  }

  add(stream: ServerHttp2Stream, fallBack: () => void): void {
    if (this.#waiting.push({ stream, fallBack }) === 1) this.#clock.nextTurn(() => this.#respond());
  }

  #respond(): void {
    const status = toStatus(this.#readiness.verdict().ready);
    const message = frameMessage(toBinary(HealthCheckResponseSchema, create(HealthCheckResponseSchema, { status })));
    const head = this.#quorum.isLost ? { ...PLAIN_HEAD, [QUORUM_HEADER]: QUORUM_LOST } : PLAIN_HEAD;
    for (const { stream, fallBack } of this.#waiting.splice(0)) {
      if (isGone(stream)) stream.destroy();
      else if (takeEmptyRequest(stream)) sendMessage(stream, head, message);
      else fallBack();
    }
  }
}

/** Consumes the request if it is complete and empty. */
const takeEmptyRequest = (stream: ServerHttp2Stream): boolean => {
  if (stream.readableLength !== EMPTY_REQUEST.length || stream.state.remoteClose !== 1) return false;
  const bytes: Buffer = stream.read(EMPTY_REQUEST.length);
  const isEmpty = bytes.equals(EMPTY_REQUEST);
  if (isEmpty) stream.resume();
  else stream.unshift(bytes);
  return isEmpty;
};
