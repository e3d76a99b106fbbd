import type { Http2Session } from 'node:http2';
import type { Duplex } from 'node:stream';

/** An HTTP/1.1 socket or an HTTP/2 session. */
export type Connection = Duplex | Http2Session;

/** Whether a connection is encrypted. For a request, pass `request.socket` or `stream.session`. */
export const isTls = (connection: Connection): boolean => (connection as { encrypted?: boolean }).encrypted === true;
