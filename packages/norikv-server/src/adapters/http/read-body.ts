// Reads a request body up to a limit.
import type { IncomingMessage } from 'node:http';
import { NodeError } from '../../domain/node-error.js';
import type { Arrival } from '../net/buffer-budget.js';

/** The body exceeds the limit. */
export class BodyTooLarge extends Error {
  override readonly name = 'BodyTooLarge';
}

/** The Content-Length, or NaN if there is none. */
export const announcedLength = (request: IncomingMessage): number =>
  Number(request.headers['content-length'] ?? Number.NaN);

/**
 * Reads the whole body.
 *
 * @param name the subject of the error message
 * @throws BodyTooLarge as soon as the limit is known to be exceeded; the caller must discard the rest
 * @throws NodeError `CANCELLED` if the client disconnects
 */
export const readBody = (
  request: IncomingMessage,
  name: string,
  bytesMax: number,
  arrival: Arrival,
): Promise<Uint8Array> =>
  new Promise((resolve, reject) => {
    const announced = announcedLength(request);
    if (announced > bytesMax) {
      reject(new BodyTooLarge(`${name} has ${announced} bytes: the limit is ${bytesMax}`));
      return;
    }
    const chunks: Buffer[] = [];
    let bytes = 0;
    const stop = () => {
      arrival.ended();
      request.off('data', read);
      request.off('end', done);
      request.off('close', gone);
    };
    const read = (chunk: Buffer) => {
      bytes += chunk.length;
      arrival.received(chunk.length);
      if (bytes <= bytesMax) {
        chunks.push(chunk);
        return;
      }
      stop();
      reject(new BodyTooLarge(`${name} has more than ${bytesMax} bytes, which is the limit`));
    };
    const done = () => {
      stop();
      const body = Buffer.concat(chunks, bytes);
      resolve(new Uint8Array(body.buffer, body.byteOffset, body.length));
    };
    const gone = () => {
      stop();
      reject(new NodeError('CANCELLED', 'The client disconnected before its request was complete'));
    };
    request.on('data', read);
    request.on('end', done);
    request.on('close', gone);
  });
