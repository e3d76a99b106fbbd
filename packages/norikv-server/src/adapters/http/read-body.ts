// Reads a request body up to a limit.
import type { IncomingMessage } from 'node:http';
import type { Account } from '../../core/admission/account.js';
import { LIGHT } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import { pauseUntilAdmitted } from '../requests/admitted-body.js';
import { BodyBuffer } from '../requests/body-buffer.js';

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
 * @param expansion how many times its size the body takes once it is parsed
 * @throws BodyTooLarge as soon as the limit is known to be exceeded; the caller must discard the rest
 * @throws NodeError `CANCELLED` if the client disconnects, `RESOURCE_EXHAUSTED` if the node has no room in time
 */
export const readBody = (
  request: IncomingMessage,
  name: string,
  bytesMax: number,
  account: Account,
  expansion: number,
): Promise<Uint8Array> =>
  new Promise((resolve, reject) => {
    const announced = announcedLength(request);
    if (announced > bytesMax) {
      reject(new BodyTooLarge(`${name} has ${announced} bytes: the limit is ${bytesMax}`));
      return;
    }
    const body = new BodyBuffer();
    let bytes = 0;
    const stop = () => {
      account.keepRequest(0);
      request.off('data', read);
      request.off('end', done);
      request.off('close', gone);
    };
    const admit = (length: number): void =>
      pauseUntilAdmitted(request, account, length * expansion, (error) => {
        stop();
        reject(error);
      });
    const read = (chunk: Buffer) => {
      bytes += chunk.length;
      account.received(chunk.length);
      if (bytes <= bytesMax) {
        body.push(chunk, announced || bytesMax);
        // A body of unknown length may have any size.
        if (Number.isNaN(announced) && bytes > LIGHT.bytes && bytes - chunk.length <= LIGHT.bytes) admit(bytesMax);
        return;
      }
      stop();
      reject(new BodyTooLarge(`${name} has more than ${bytesMax} bytes, which is the limit`));
    };
    const done = () => {
      stop();
      account.keepRequest(bytes * expansion);
      const { buffer, byteOffset } = body.bytes;
      resolve(new Uint8Array(buffer, byteOffset, bytes));
    };
    const gone = () => {
      stop();
      reject(new NodeError('CANCELLED', 'The client disconnected before its request was complete'));
    };
    request.on('data', read);
    request.on('end', done);
    request.on('close', gone);
    if (announced > 0) admit(announced);
  });
