import { constants, type ServerHttp2Stream } from 'node:http2';
import type { Duplex } from 'node:stream';
import type { Clock } from 'nori-io';

type Headers = Readonly<Record<string, string>>;

/** The parts of a pipeline that depend on what carries it: a gRPC stream, or an upgraded connection. */
export interface PipelineCarrier {
  readonly name: 'grpc' | 'upgrade';
  /** Has the prefixed messages in both directions. */
  readonly stream: Duplex;
  respond(headers: Headers): void;
  /** Sends the status after all that was written, and closes. */
  end(trailers: Headers): void;
  /**
   * Handles a message that is not a frame. Absent if the carrier has none.
   * @returns whether the client will send no more frames
   * @throws NodeError `INVALID_ARGUMENT`
   */
  readControl?(type: number, body: Uint8Array): boolean;
  /** The pipeline has taken so many bytes from the stream. */
  consumed?(bytes: number): void;
  /** The pipeline has stopped reading, or reads again. */
  setWaiting?(isWaiting: boolean): void;
}

export const grpcCarrier = (stream: ServerHttp2Stream, clock: Clock): PipelineCarrier => ({
  name: 'grpc',
  stream,
  respond: (headers) =>
    stream.respond(
      { ':status': 200, 'content-type': 'application/grpc+proto', 'grpc-accept-encoding': 'identity', ...headers },
      { waitForTrailers: true },
    ),
  end: (trailers) => {
    stream.once('wantTrailers', () => {
      stream.sendTrailers(trailers);
      // After the trailers, stop a client that is still sending.
      clock.nextTurn(() => stream.close(constants.NGHTTP2_NO_ERROR));
    });
    stream.end();
  },
});
