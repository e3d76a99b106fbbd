// Writes a service's response. A client disconnect ends the service's work even while a write is blocked, where
// Connect's own writer would wait forever.
import type { ServerResponse } from 'node:http';
import { constants, type Http2ServerRequest, type Http2ServerResponse, type ServerHttp2Stream } from 'node:http2';
import type { UniversalServerResponse } from '@connectrpc/connect/protocol';
import type { Clock } from 'nori-io';
import type { Account } from '../../core/admission/account.js';
import { destroyAfterLinger } from '../net/linger.js';

type Response = ServerResponse | Http2ServerResponse;

/** Resolves when the response drains or closes. */
const writable = (response: Response): Promise<void> =>
  new Promise((resolve) => {
    const done = () => {
      (response as ServerResponse).off('drain', done).off('close', done);
      resolve();
    };
    (response as ServerResponse).on('drain', done).on('close', done);
  });

/** Whether the stream is closed. Responding to such a stream throws. */
export const isGone = (stream: ServerHttp2Stream): boolean => stream.destroyed || stream.closed;

/** Ends a gRPC call with only a status. A gRPC client may retry a call only if it has received no other headers. */
export const sendTrailersOnly = ({ stream }: Http2ServerResponse, headers: Readonly<Record<string, string>>): void => {
  if (!isGone(stream)) stream.respond({ ':status': 200, ...headers }, { endStream: true });
};

/** Writes one response. Create it before the service runs, so that it notices a disconnect in the meantime. */
export class ResponseWriter {
  readonly #response: Response;
  readonly #account: Account;
  #isGone = false;

  constructor(response: Response, account: Account) {
    this.#response = response;
    this.#account = account;
    (response as ServerResponse).on('error', ignore).once('close', () => {
      this.#isGone = true;
    });
  }

  /** Writes the response. The headers go out with the first chunk, and the service may add to them until then. */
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
        if (!response.write(next.value)) await this.#drain(next.value.length);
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

  async #drain(bytes: number): Promise<void> {
    this.#account.keepResponse(this.#account.kind === 'watch' ? 0 : bytes);
    await writable(this.#response);
    this.#account.keepResponse(0);
    this.#account.progress++;
  }
}

/** Closes a stream shortly after its response if the client keeps it open, so that it stops counting as open. */
export const closeAfterResponse = ({ stream }: Http2ServerRequest, clock: Clock): void => {
  stream.once('finish', () => {
    if (!stream.readableEnded) destroyAfterLinger({ destroy: () => stream.close(constants.NGHTTP2_NO_ERROR) }, clock);
  });
};

const ignore = (): void => {};
