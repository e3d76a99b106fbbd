import { type ClientHttp2Session, type ClientHttp2Stream, constants } from 'node:http2';
import { ProtocolError, READY_HEADER } from 'norikv-protocol';
import {
  type Carrier,
  type CarrierEvents,
  endOf,
  PIPELINE_PATH,
  resultSplitter,
  type StreamEvents,
} from './carrier.js';

/**
 * A `Kv.Pipeline` call. It implements the gRPC wire format directly on node:http2, because a generic RPC layer
 * allocates a promise and several objects per message, which costs about ten times as much as HTTP/2 itself.
 */
export class GrpcCarrier implements Carrier {
  readonly #stream: ClientHttp2Stream;
  readonly #events: CarrierEvents;
  #trailers: Readonly<Record<string, unknown>> = {};
  #ended = false;

  constructor(
    session: ClientHttp2Session,
    address: string,
    headers: Readonly<Record<string, string>>,
    events: StreamEvents,
  ) {
    this.#events = events;
    const stream = session.request(
      {
        ...headers,
        [constants.HTTP2_HEADER_METHOD]: 'POST',
        [constants.HTTP2_HEADER_PATH]: PIPELINE_PATH,
        [constants.HTTP2_HEADER_AUTHORITY]: address,
        [constants.HTTP2_HEADER_CONTENT_TYPE]: 'application/grpc+proto',
        [constants.HTTP2_HEADER_TE]: 'trailers',
      },
      { endStream: false },
    );
    this.#stream = stream;
    const splitter = resultSplitter(events.onMessage);
    stream.on('response', (response) => {
      const status = Number(response[constants.HTTP2_HEADER_STATUS]);
      if (status !== 200) this.#end(`The node responded with HTTP status ${status}`);
      else if (response['grpc-status'] !== undefined) this.#trailers = response;
      else if (!this.#ended) events.onOpen(response[READY_HEADER] !== 'false');
    });
    stream.on('trailers', (trailers) => {
      this.#trailers = trailers;
    });
    stream.on('data', (chunk: Buffer) => {
      if (this.#ended) return;
      events.onData();
      try {
        splitter.push(new Uint8Array(chunk.buffer, chunk.byteOffset, chunk.length));
      } catch (error) {
        if (!(error instanceof ProtocolError)) throw error;
        this.#end(error.message);
        return;
      }
      events.onProgress();
    });
    stream.on('drain', () => events.onProgress());
    stream.on('error', (error) => this.#end(error.message));
    stream.on('end', () => this.#end('The node ended the stream'));
    stream.on('close', () => this.#end('The stream was closed'));
  }

  get unsentBytes(): number {
    return this.#stream.writableLength;
  }

  write(message: Uint8Array): void {
    this.#stream.write(message);
  }

  end(): void {
    this.#stream.end();
  }

  close(): void {
    this.#ended = true;
    this.#stream.close(constants.NGHTTP2_CANCEL);
  }

  #end(message: string): void {
    if (this.#ended) return;
    this.close();
    this.#events.onEnd(endOf(this.#trailers, message));
  }
}
