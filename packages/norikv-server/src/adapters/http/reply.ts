// Answers of the HTTP port: every error is JSON with the code and message of the protocol's table.
import type { ServerResponse } from 'node:http';
import { ERROR_TABLE } from 'norikv-protocol';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import { formatVersion } from './version-text.js';

export const JSON_TYPE = 'application/json; charset=utf-8';

/** Answers with JSON. */
export const sendJson = (response: ServerResponse, status: number, body: unknown): void => {
  response.end(beginJson(response, status, body));
};

/** Begins such an answer; returns the text that is still to be sent. */
export const beginJson = (response: ServerResponse, status: number, body: unknown): string => {
  const text = `${JSON.stringify(body)}\n`;
  response.writeHead(status, {
    'content-type': JSON_TYPE,
    'content-length': Buffer.byteLength(text),
    'cache-control': 'no-store',
  });
  return text;
};

/** Answers with text. */
export const sendText = (response: ServerResponse, status: number, text: string, type = 'text/plain'): void =>
  sendBytes(response, status, Buffer.from(text), type.includes(';') ? type : `${type}; charset=utf-8`);

/** Answers with a body as it is. */
export const sendBytes = (response: ServerResponse, status: number, body: Uint8Array, type: string): void => {
  response.writeHead(status, { 'content-type': type, 'content-length': body.length, 'cache-control': 'no-store' });
  response.end(body);
};

/** An error that is not in the protocol's table, since only HTTP has it. */
export const sendHttpError = (response: ServerResponse, status: number, code: string, message: string): void =>
  sendJson(response, status, { code, message });

/** The body for a key that does not exist. */
export const NOT_FOUND = Object.freeze({ code: 'NOT_FOUND', message: 'There is no such key' });

/**
 * The body for what went wrong; what is no NodeError is a defect and said to be one.
 * @param httpAddress host:port at which a node serves HTTP: the address of a leader is that of its client port
 */
export const errorBody = (reason: unknown, httpAddress?: (nodeId: string) => string | undefined) => {
  const { code, message, current, leader, retryAfterMs } =
    reason instanceof NodeError ? reason : new NodeError('INTERNAL', 'Internal error; the log of the node says more');
  return {
    code,
    message,
    current,
    leader: leader && { ...leader, httpAddress: httpAddress?.(leader.id) },
    retryAfterMs,
  };
};

/**
 * Answers with what went wrong.
 * @param httpAddress see {@link errorBody}
 * @param status that of the answer, if not the one of the protocol's table
 */
export const sendError = (
  response: ServerResponse,
  reason: unknown,
  httpAddress?: (nodeId: string) => string | undefined,
  status?: number,
): void => {
  const body = errorBody(reason, httpAddress);
  if (body.retryAfterMs !== undefined) {
    response.setHeader('retry-after', Math.max(1, Math.ceil(body.retryAfterMs / 1000)));
  }
  sendJson(response, status ?? ERROR_TABLE[body.code].httpStatus, body);
};

/** Sets the headers that carry a key's version. */
export const setVersion = (response: ServerResponse, version: Version): void => {
  const text = formatVersion(version);
  response.setHeader('norikv-version', text);
  response.setHeader('etag', `"${text}"`);
};
