// `DELETE /kv/?prefix=P` and `DELETE /kv/?all=true`: lists a page of keys, deletes them, and repeats.
import type { ServerResponse } from 'node:http';
import { NO_TOKEN } from '../../core/scan/scan-range.js';
import { NodeError } from '../../domain/node-error.js';
import type { ScanQuery } from '../../ports/kv.js';
import type { DisconnectSignal, SingleOperations } from '../requests/single-operation.js';
import { refuseBody, refuseIgnoredHeaders } from './ignored-input.js';
import { bytesParameter, choiceParameter, parseQuery } from './query.js';
import { disconnectSignal, errorBody, sendErrorBody, sendJson } from './reply.js';
import { type RouteContext, TIMEOUT_MS } from './route-context.js';
import { KEYS_ROUTE } from './routes.js';
import { allPages } from './scan-route.js';

/** The keys of a page, which are all deleted at once. */
const PAGE_KEYS = 256;
/** A disconnect takes effect between pages. With the request's signal, each delete would leave a listener on it. */
const CONNECTED: DisconnectSignal = { aborted: false, addEventListener: () => {} };
/** The codes of a delete that may have been applied. */
const AMBIGUOUS: ReadonlySet<string> = new Set(['OUTCOME_UNKNOWN', 'COMMIT_TIMEOUT']);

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

const deleteKeys = async (
  keys: readonly { readonly key: Uint8Array }[],
  operations: SingleOperations,
  progress: { deleted: number },
): Promise<void> => {
  const deadlineMs = operations.deadline(TIMEOUT_MS);
  const writes = keys.map(({ key }) => operations.write({ kind: 'delete', key }, deadlineMs, CONNECTED));
  const errors: NodeError[] = [];
  for (const result of await Promise.allSettled(writes)) {
    if (result.status === 'rejected') errors.push(result.reason);
    else if (result.value.existed) progress.deleted++;
  }
  if (errors.length > 0) throw errors.find(({ code }) => AMBIGUOUS.has(code)) ?? errors[0];
};

/** Responds with `deleted`, also beside an error. @throws NodeError `INVALID_ARGUMENT` before anything is deleted */
export const deletePrefix = async (response: ServerResponse, search: string, context: RouteContext): Promise<void> => {
  refuseIgnoredHeaders(response.req, 'If-Match and If-None-Match apply to one key, not to a prefix');
  await refuseBody(response, context);
  const scan: Omit<ScanQuery, 'deadlineMs'> = {
    prefix: prefixOf(search),
    start: boundOf(search, 'start'),
    startExclusive: false,
    end: boundOf(search, 'end'),
    endInclusive: false,
    reverse: false,
    limit: PAGE_KEYS,
    token: NO_TOKEN,
    consistency: 'linearizable',
    maxStalenessMs: 0,
    keysOnly: true,
    forDelete: true,
    signal: disconnectSignal(response),
  };
  const progress = { deleted: 0 };
  try {
    await context.account.operations.acquire(PAGE_KEYS, context.operations.deadline(TIMEOUT_MS));
    for await (const { entries } of allPages(response, scan, context, TIMEOUT_MS)) {
      await deleteKeys(entries, context.operations, progress);
    }
    sendJson(response, 200, progress);
  } catch (error) {
    if (!(error instanceof NodeError)) context.defect(error);
    sendErrorBody(response, { ...errorBody(error, context.httpAddress), ...progress });
  }
};
