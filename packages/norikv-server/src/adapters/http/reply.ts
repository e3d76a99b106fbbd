// Writes HTTP responses. Errors are JSON with a code and a message.

import { setMaxListeners } from 'node:events';
import type { ServerResponse } from 'node:http';
import { ERROR_TABLE } from 'norikv-protocol';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import { formatVersion } from './version-text.js';

export const JSON_TYPE = 'application/json; charset=utf-8';

export const sendJson = (response: ServerResponse, status: number, body: unknown): void => {
  response.end(beginJson(response, status, body));
};

/** Writes the headers of a JSON response, and returns the body for the caller to send. */
export const beginJson = (response: ServerResponse, status: number, body: unknown): string => {
  const text = `${JSON.stringify(body)}\n`;
  response.writeHead(status, {
    'content-type': JSON_TYPE,
    'content-length': Buffer.byteLength(text),
    'cache-control': 'no-store',
  });
  return text;
};

export const sendText = (response: ServerResponse, status: number, text: string, type = 'text/plain'): void =>
  sendBytes(response, status, Buffer.from(text), type.includes(';') ? type : `${type}; charset=utf-8`);

export const sendBytes = (response: ServerResponse, status: number, body: Uint8Array, type: string): void => {
  response.writeHead(status, { 'content-type': type, 'content-length': body.length, 'cache-control': 'no-store' });
  response.end(body);
};

/** Sends an error whose code exists only in HTTP, not in the protocol's error table. */
export const sendHttpError = (response: ServerResponse, status: number, code: string, message: string): void =>
  sendJson(response, status, { code, message });

/** The body for a key that does not exist. */
export const NOT_FOUND = Object.freeze({ code: 'NOT_FOUND', message: 'There is no such key' });

/**
 * Builds the body of an error response. Anything but a `NodeError` is a bug and becomes `INTERNAL`.
 * @param httpAddress looks up a node's HTTP address, since a leader hint has only its client address
 */
export const errorBody = (reason: unknown, httpAddress?: (nodeId: string) => string | undefined) => {
  const { code, message, current, writeIndex, leader, retryAfterMs } =
    reason instanceof NodeError ? reason : new NodeError('INTERNAL', "Internal error; see the node's log");
  return {
    code,
    message,
    current,
    writeIndex,
    leader: leader && { ...leader, httpAddress: httpAddress?.(leader.id) },
    retryAfterMs,
  };
};

/**
 * Sends an error response.
 * @param httpAddress see {@link errorBody}
 * @param status overrides the status from the protocol's error table
 */
export const sendError = (
  response: ServerResponse,
  reason: unknown,
  httpAddress?: (nodeId: string) => string | undefined,
  status?: number,
): void => sendErrorBody(response, errorBody(reason, httpAddress), status);

/** Sends the result of {@link errorBody}, to which the caller may have added fields. */
export const sendErrorBody = (response: ServerResponse, body: ReturnType<typeof errorBody>, status?: number): void => {
  if (body.retryAfterMs !== undefined) {
    response.setHeader('retry-after', Math.max(1, Math.ceil(body.retryAfterMs / 1000)));
  }
  if (body.code === 'UNAUTHENTICATED') response.setHeader('www-authenticate', 'Bearer');
  sendJson(response, status ?? ERROR_TABLE[body.code].httpStatus, body);
};

/** Sets the headers that carry a key's version. */
export const setVersion = (response: ServerResponse, version: Version): void => {
  const text = formatVersion(version);
  response.setHeader('norikv-version', text);
  response.setHeader('etag', `"${text}"`);
};

/** Sets the header that carries a key's expiry, if it has one. */
export const setExpiry = (response: ServerResponse, expiresAtMs: number): void => {
  if (expiresAtMs !== 0) response.setHeader('norikv-expires-at-ms', expiresAtMs);
};

/** Returns a signal that aborts if the client disconnects before the response is complete. */
export const disconnectSignal = (response: ServerResponse): AbortSignal => {
  const controller = new AbortController();
  // Each operation of a batch adds a listener.
  setMaxListeners(0, controller.signal);
  response.once('close', () => {
    if (!response.writableFinished) controller.abort();
  });
  return controller.signal;
};
