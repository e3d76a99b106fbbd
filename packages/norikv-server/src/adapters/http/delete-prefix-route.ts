// `DELETE /kv/?prefix=P` and `DELETE /kv/?all=true`: sends the requests of a range delete, as an SDK does.
import type { ServerResponse } from 'node:http';
import { STEP_OPERATIONS } from '../../core/admission/admitted-reads.js';
import type { TxnSuccess } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import type { DisconnectSignal } from '../requests/single-operation.js';
import { refuseBody, refuseIgnoredHeaders } from './ignored-input.js';
import { bytesParameter, choiceParameter, parseQuery } from './query.js';
import { disconnectSignal, errorBody, sendErrorBody, sendJson } from './reply.js';
import { type RouteContext, TIMEOUT_MS } from './route-context.js';
import { KEYS_ROUTE } from './routes.js';

/** A disconnect takes effect between steps. With the request's signal, each step would leave a listener on it. */
const CONNECTED: DisconnectSignal = { aborted: false, addEventListener: () => {} };

const invalid = (message: string): NodeError => new NodeError('INVALID_ARGUMENT', `${message}. Nothing was deleted`);

/** Only `all=true` on its own selects all keys, so that no typing mistake or unset variable can. */
const prefixOf = (search: string): Uint8Array => {
  const query = parseQuery(search, KEYS_ROUTE.DELETE);
  if (choiceParameter('all', query.get('all'), ['true', 'false'], 'false') === 'true') {
    if (query.has('prefix')) throw invalid('prefix and all=true are mutually exclusive');
    return new Uint8Array(0);
  }
  const prefix = bytesParameter(search, 'prefix');
  if (prefix === undefined) throw invalid('prefix is missing; to delete all keys, use all=true instead');
  return prefix;
};

/** An empty bound, as from an unset variable, must not widen the range. */
const boundOf = (search: string, name: string): Uint8Array | undefined => {
  const bound = bytesParameter(search, name);
  if (bound === undefined && new URLSearchParams(search).has(name))
    throw invalid(`${name} is empty; for an open end, omit it`);
  const prefix = Buffer.from(bytesParameter(search, 'prefix') ?? []);
  if (bound && !prefix.equals(bound.subarray(0, prefix.length)))
    throw invalid(`${name} must be a whole key, with the prefix`);
  return bound;
};

/** Responds with `deleted`, also beside an error. @throws NodeError `INVALID_ARGUMENT` before anything is deleted */
export const deletePrefix = async (response: ServerResponse, search: string, context: RouteContext): Promise<void> => {
  refuseIgnoredHeaders(response.req, 'If-Match and If-None-Match apply to one key, not to a prefix');
  await refuseBody(response, context);
  const { operations, account } = context;
  const prefix = prefixOf(search);
  const start = boundOf(search, 'start');
  const end = boundOf(search, 'end');
  const range = { prefix, start, startExclusive: false, end, endInclusive: false };
  const { socket } = response.req;
  const signal = disconnectSignal(response);
  let deleted = 0;
  try {
    await account.operations.acquire(STEP_OPERATIONS, operations.deadline(TIMEOUT_MS));
    for (let step: Uint8Array | undefined, isDone = false; !isDone; isDone = step === undefined) {
      if (signal.aborted) throw new NodeError('CANCELLED', 'The client disconnected');
      const txn = { checks: [], reads: [], writes: [], deleteRange: { ...range, step } };
      const result = (await operations.txn(txn, undefined, operations.deadline(TIMEOUT_MS), CONNECTED)) as TxnSuccess;
      deleted += result.deleted ?? 0;
      step = result.nextStep;
      // Restart the idle timeout, since nothing is sent before the last step.
      socket.setTimeout(socket.timeout ?? 0);
    }
    sendJson(response, 200, { deleted });
  } catch (error) {
    if (!(error instanceof NodeError)) context.defect(error);
    const body = { ...errorBody(error, context.httpAddress), deleted };
    sendErrorBody(response, body);
  }
};
