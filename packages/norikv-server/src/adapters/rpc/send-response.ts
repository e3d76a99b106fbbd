// Writes what a service answers to the response. A caller who goes away ends the service's work, also while a chunk waits to be taken: what
// Connect offers for this waits for ever then.
import type { ServerResponse } from 'node:http';
import { constants, type Http2ServerRequest, type Http2ServerResponse, type ServerHttp2Stream } from 'node:http2';
import type { UniversalServerResponse } from '@connectrpc/connect/protocol';
import type { Clock } from 'nori-io';
import { letGo } from '../net/let-go.js';

type Response = ServerResponse | Http2ServerResponse;

/** Resolves when more can be written, or nothing ever can. */
const writable = (response: Response): Promise<void> =>
  new Promise((resolve) => {
    const done = () => {
      (response as ServerResponse).off('drain', done).off('close', done);
      resolve();
    };
    (response as ServerResponse).on('drain', done).on('close', done);
  });

/** Whether nobody hears an answer any more. Node throws when such a stream is answered. */
export const isGone = (stream: ServerHttp2Stream): boolean => stream.destroyed || stream.closed;

/** Ends a gRPC call that has no answer but its status: as long as no other headers have come, gRPC may try again by itself. */
export const sendTrailersOnly = ({ stream }: Http2ServerResponse, headers: Readonly<Record<string, string>>): void => {
  if (!isGone(stream)) stream.respond({ ':status': 200, ...headers }, { endStream: true });
};

/** Where an answer goes. Made before there is one, so that it knows whether the caller has gone meanwhile. */
export class AnswerWriter {
  readonly #response: Response;
  readonly #written: (bytes: number) => void;
  #isGone = false;

  /** @param written told the length of each chunk */
  constructor(response: Response, written: (bytes: number) => void) {
    this.#response = response;
    this.#written = written;
    (response as ServerResponse).on('error', ignore).once('close', () => {
      this.#isGone = true;
    });
  }

  /** Writes the whole answer. Its head goes out with the first chunk: until then the service may add to it. */
  async send({ status, header, trailer, body }: UniversalServerResponse): Promise<void> {
    const response = this.#response as ServerResponse;
    const chunks = body?.[Symbol.asyncIterator]();
    try {
      let next = await chunks?.next();
      if (this.#isGone) return;
      if (next?.done === true && trailer?.has('grpc-status') === true && 'stream' in this.#response) {
        sendTrailersOnly(this.#response, { ...Object.fromEntries(header ?? []), ...Object.fromEntries(trailer) });
        return;
      }
      response.writeHead(status, Object.fromEntries(header ?? []));
      while (next !== undefined && next.done !== true) {
        const isTaken = response.write(next.value);
        this.#written(next.value.length);
        if (!isTaken) await writable(response);
        if (this.#isGone) return;
        next = await chunks!.next();
        if (this.#isGone) return;
      }
      if (trailer !== undefined) response.addTrailers(Object.fromEntries(trailer));
      response.end();
    } finally {
      await chunks?.return?.();
    }
  }
}

/** Ends a stream soon whose caller goes on after its answer: it would count as open until then. */
export const endAfterAnswer = ({ stream }: Http2ServerRequest, clock: Clock): void => {
  stream.once('finish', () => {
    if (!stream.readableEnded) letGo({ destroy: () => stream.close(constants.NGHTTP2_NO_ERROR) }, clock);
  });
};

const ignore = (): void => {};
