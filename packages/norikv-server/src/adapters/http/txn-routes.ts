// `POST /txn`, `/view`, and the transactions with a single write: `POST /increment/{key}` and `POST /touch/{key}`.

import type { ServerResponse } from 'node:http';
import { invalid, keyProblem } from '../../core/requests/validation.js';
import { excerpt } from '../../domain/excerpt.js';
import type { TxnResult, TxnSuccess } from '../../domain/kv/txn.js';
import type { TxnMessage } from '../../domain/kv/txn-message.js';
import { NodeError } from '../../domain/node-error.js';
import { expiryField } from './bytes-field.js';
import { refuseBody, refuseIgnoredHeaders } from './ignored-input.js';
import { INT64_RANGE, parseInt64 } from './int64-text.js';
import { decodeBody } from './json-body.js';
import { decodeKey } from './key-path.js';
import { nodeConditionOf, ttlOf } from './operation-parameters.js';
import { bytesParameter, choiceParameter, durationParameter, parseQuery } from './query.js';
import {
  beginJson,
  disconnectSignal,
  errorBody,
  NOT_FOUND,
  sendErrorBody,
  sendJson,
  setExpiry,
  setVersion,
} from './reply.js';
import { committedJson, outOfBoundsText, rejectedJson, stateText, writeResultJson } from './result-json.js';
import { type RouteContext, readJsonBody, sendFailure, TIMEOUT_MS } from './route-context.js';
import { type Methods, TXN_ROUTES } from './routes.js';
import { parseTxn } from './txn-body.js';
import { formatView, parseView } from './view-text.js';

interface TxnTarget {
  readonly route: keyof typeof TXN_ROUTES;
  /** Still encoded. */
  readonly keyPath: string;
}

type Query = ReadonlyMap<string, string>;

const PRECONDITION_FAILED = 412;

/** Undefined: the path belongs to no route of this file. */
export const txnRouteOf = (path: string): TxnTarget | undefined => {
  if (path === '/txn' || path === '/view') return { route: path, keyPath: '' };
  const [prefix, name] = /^\/(increment|touch)(?:\/|$)/.exec(path) ?? [];
  if (prefix === undefined) return undefined;
  return { route: name === 'touch' ? '/touch/{key}' : '/increment/{key}', keyPath: path.slice(prefix.length) };
};

const run = (txn: TxnMessage, response: ServerResponse, { operations }: RouteContext): Promise<TxnResult> =>
  operations.txn(txn, undefined, operations.deadline(TIMEOUT_MS), disconnectSignal(response));

const sendTxn = async (response: ServerResponse, context: RouteContext): Promise<void> => {
  const txn = parseTxn(decodeBody(await readJsonBody(response, 'transaction', context)));
  const result = await run(txn, response, context);
  const body = result.ok
    ? beginJson(response, 200, committedJson(txn, result))
    : beginJson(response, PRECONDITION_FAILED, rejectedJson(txn, result));
  response.end(body);
  context.account.keepResponse(body.length);
};

const sendWritten = (response: ServerResponse, kind: 'increment' | 'touch', { writes }: TxnSuccess): void => {
  const written = writes[0]!;
  setVersion(response, written.version);
  setExpiry(response, written.expiresAtMs);
  sendJson(response, 200, writeResultJson(kind, written));
};

const int64Parameter = (query: Query, name: string): bigint | undefined => {
  const text = query.get(name);
  const value = text === undefined ? undefined : parseInt64(text);
  if (text === undefined || value !== undefined) return value;
  throw invalid(`${name} is '${excerpt(text)}': must be ${INT64_RANGE}`);
};

const sendIncrement = async (
  response: ServerResponse,
  key: Uint8Array,
  query: Query,
  context: RouteContext,
): Promise<void> => {
  const [by = 1n, min, max] = ['by', 'min', 'max'].map((name) => int64Parameter(query, name));
  const write = { kind: 'increment', key, by, min, max, ttlMs: ttlOf(query) } as const;
  const result = await run({ checks: [], reads: [], writes: [write] }, response, context);
  if (result.ok) return sendWritten(response, 'increment', result);
  const { current, expiresAtMs = 0 } = result;
  const retryAfterMs = expiresAtMs === 0 ? undefined : Math.max(1, Math.ceil(expiresAtMs - context.clock.now()));
  const error = new NodeError('OUT_OF_RANGE', outOfBoundsText(write), { current, retryAfterMs });
  setExpiry(response, expiresAtMs);
  sendErrorBody(response, { ...errorBody(error), ...expiryField(expiresAtMs) });
};

const sendView = async (
  response: ServerResponse,
  query: Query,
  search: string,
  { operations }: RouteContext,
): Promise<void> => {
  const deadlineMs = operations.deadline(TIMEOUT_MS);
  if (response.req.method === 'POST') {
    const kind = choiceParameter('kind', query.get('kind'), ['snapshot', 'transaction'], 'snapshot');
    const options = { pool: 'plain', prefix: bytesParameter(search, 'prefix') } as const;
    const view = await operations.openView(kind, deadlineMs, disconnectSignal(response), options);
    return sendJson(response, 200, { view: formatView(view) });
  }
  const view = parseView(query.get('view'));
  if (view === undefined) throw invalid('view is missing: pass the one to close in the query');
  await operations.closeView(view, deadlineMs);
  response.writeHead(204).end();
};

const sendTouch = async (
  response: ServerResponse,
  key: Uint8Array,
  query: Query,
  context: RouteContext,
): Promise<void> => {
  const ttlMs = durationParameter('ttl_ms', query.get('ttl_ms'), 'persist=true removes the expiry');
  const persists = choiceParameter('persist', query.get('persist'), ['true', 'false'], 'false') === 'true';
  if (persists !== (ttlMs === 0)) throw invalid('A touch needs either ttl_ms, or persist=true to remove the expiry');
  const { ifVersion: version } = nodeConditionOf(query);
  const checks = version === undefined ? [] : [{ kind: 'version', key, version } as const];
  const result = await run({ checks, reads: [], writes: [{ kind: 'touch', key, ttlMs }] }, response, context);
  if (result.ok) return sendWritten(response, 'touch', result);
  if (result.reason === 'absent') return sendJson(response, 404, NOT_FOUND);
  const { current } = result;
  throw new NodeError('VERSION_MISMATCH', `if_version failed: the key ${stateText(current)}`, { current });
};

/** Serves one request. It refuses conditional headers and a stray body, which must not be ignored silently. */
export const serveTxn = async (
  response: ServerResponse,
  { route, keyPath }: TxnTarget,
  search: string,
  context: RouteContext,
): Promise<void> => {
  try {
    const methods: Methods = TXN_ROUTES[route];
    const query = parseQuery(search, methods[response.req.method!]!);
    refuseIgnoredHeaders(
      response.req,
      `${route} takes neither If-Match nor If-None-Match: use the checks of a transaction`,
    );
    if (route === '/txn') return await sendTxn(response, context);
    await refuseBody(response, context);
    if (route === '/view') return await sendView(response, query, search, context);
    const key = decodeKey(keyPath);
    const problem = keyProblem(key);
    if (problem !== undefined) throw problem;
    await (route === '/touch/{key}' ? sendTouch : sendIncrement)(response, key, query, context);
  } catch (error) {
    sendFailure(response, error, context);
  }
};
