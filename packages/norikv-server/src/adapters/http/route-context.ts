// What the routes for keys share: their dependencies, the reading of a body, and the response to a failure.
import type { ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { LIMITS } from 'norikv-protocol';
import { excerpt } from '../../domain/excerpt.js';
import { NodeError } from '../../domain/node-error.js';
import type { BatchContext } from './batch-route.js';
import { announcedLength, BodyTooLarge, readBody } from './read-body.js';
import { beginJson, sendError, sendHttpError } from './reply.js';

/** The deadline of every request. HTTP has no way to send one. */
export const TIMEOUT_MS = 30_000;

/** Accepted content types of a JSON body: JSON, and the defaults that clients send if none is set. */
const JSON_BODY_TYPE = /^(application|text)\/((.*\+)?json|plain|octet-stream|x-www-form-urlencoded)\s*(;|$)/i;

/** A JSON body exists as bytes, as text and as objects. */
const JSON_EXPANSION = 4;

export interface RouteContext extends BatchContext {
  /** Destroys a connection after the client has had time to read the response. */
  readonly destroyAfterLinger: (socket: Socket) => void;
}

class UnsupportedMediaType extends Error {}

/** Some clients put a character set or a MIME transfer encoding into Content-Encoding. The bytes are not encoded. */
const NO_CODING = /^(identity|none|binary|[78]bit|utf-?\d+(le|be)?|(us-)?ascii|iso-8859-\d+|latin-?1|windows-\d+)?$/i;

/** Reads the body of the request. @throws what {@link sendFailure} responds to */
export const readRouteBody = (
  response: ServerResponse,
  subject: string,
  bytesMax: number,
  { account }: RouteContext,
  expansion = 1,
): Promise<Uint8Array> => {
  const request = response.req;
  // Node.js decodes only `chunked`, and a read would return the encoded bytes as the value.
  const { 'content-encoding': content = 'identity', 'transfer-encoding': transfer = 'chunked' } = request.headers;
  if (!NO_CODING.test(content))
    throw new UnsupportedMediaType(`Content-Encoding is '${excerpt(content)}': send the body uncompressed`);
  if (transfer.toLowerCase() !== 'chunked')
    throw new NodeError('INVALID_ARGUMENT', `Transfer-Encoding is '${excerpt(transfer)}': only chunked is supported`);
  if (/^multipart\/form-data\b/i.test(request.headers['content-type'] ?? ''))
    throw new UnsupportedMediaType('The body is a multipart form: send the bare value, as curl --data-binary does');
  const fits = !(announcedLength(request) > bytesMax);
  if (fits && request.headers.expect?.toLowerCase() === '100-continue') response.writeContinue();
  return readBody(request, subject, bytesMax, account, expansion);
};

/** The same for a body that must be JSON. @param noun what the body is, such as `batch` */
export const readJsonBody = (response: ServerResponse, noun: string, context: RouteContext): Promise<Uint8Array> => {
  const type = response.req.headers['content-type'];
  if (type !== undefined && !JSON_BODY_TYPE.test(type)) {
    throw new UnsupportedMediaType(`Content-Type is '${type}': send a ${noun} as application/json`);
  }
  return readRouteBody(response, `The ${noun}`, LIMITS.requestBytesMax, context, JSON_EXPANSION);
};

/** Responds to whatever a route has thrown. @param status overrides the status of a `NodeError` */
export const sendFailure = (response: ServerResponse, error: unknown, context: RouteContext, status?: number): void => {
  if (error instanceof BodyTooLarge) cutOff(response, error.message, context);
  else if (error instanceof UnsupportedMediaType) sendHttpError(response, 415, 'UNSUPPORTED_MEDIA_TYPE', error.message);
  else {
    if (!(error instanceof NodeError)) context.defect(error);
    if (!response.headersSent) sendError(response, error, context.httpAddress, status);
  }
};

/** Responds with 413 and keeps reading briefly, so that a client that is still sending sees the response. */
const cutOff = (response: ServerResponse, message: string, context: RouteContext): void => {
  const request = response.req;
  response.shouldKeepAlive = false;
  response.write(beginJson(response, 413, { code: 'INVALID_ARGUMENT', message }));
  // Ending the response closes the connection.
  if (request.readableEnded) response.end();
  else request.once('end', () => response.end()).resume();
  context.destroyAfterLinger(request.socket);
};
