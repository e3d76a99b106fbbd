// Responds to requests that Node.js's HTTP parser rejects. They have no response object, so this writes to the socket.
import type { Socket } from 'node:net';
import type { Clock } from 'nori-io';
import { destroyAfterLinger } from './linger.js';

/** The argument of the `clientError` event. */
export interface ClientError extends Error {
  readonly code?: string;
  /** The parser's explanation. */
  readonly reason?: string;
}

const statusOf = (code: string | undefined): string => {
  switch (code) {
    case 'HPE_HEADER_OVERFLOW':
      return '431 Request Header Fields Too Large';
    case 'ERR_HTTP_REQUEST_TIMEOUT':
      return '408 Request Timeout';
    default:
      return '400 Bad Request';
  }
};

/** Sends the status for `error`, with `body` as JSON if given, and closes the connection. */
export const sendClientError = (error: ClientError, socket: Socket, clock: Clock, body?: object): void => {
  const text = body === undefined ? '' : `${JSON.stringify(body)}\n`;
  const type = text === '' ? '' : 'Content-Type: application/json; charset=utf-8\r\n';
  const length = Buffer.byteLength(text);
  if (!socket.writable) socket.destroy();
  else {
    socket.end(
      `HTTP/1.1 ${statusOf(error.code)}\r\nConnection: close\r\n${type}Content-Length: ${length}\r\n\r\n${text}`,
    );
  }
  destroyAfterLinger(socket, clock);
};
