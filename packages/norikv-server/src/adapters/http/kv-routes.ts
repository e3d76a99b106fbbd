// The REST routes for keys: `PUT`, `GET`, `HEAD` and `DELETE` on `/kv/{key}`, and those for many keys on `/kv/`.
//
// Conditions are parameters or conditional headers. The store can check only one version, or absence. For any other
// condition (`If-Match: *`, lists), the route reads the version, evaluates the headers, and writes on condition that
// the version is unchanged.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { LIMITS } from 'norikv-protocol';
import { invalid } from '../../core/requests/validation.js';
import { excerpt } from '../../domain/excerpt.js';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import type { SingleWrite, Written } from '../requests/single-operation.js';
import { parseBatch } from './batch-body.js';
import { batchFailure, runAtomicBatch, runBatch, writtenBody, writtenStatus } from './batch-route.js';
import { deletePrefix } from './delete-prefix-route.js';
import { refuseBody, refuseIgnoredHeaders } from './ignored-input.js';
import { decodeKey } from './key-path.js';
import { expiryOf, freshnessOf, type NodeCondition, nodeConditionOf } from './operation-parameters.js';
import { failedHeader, onlyVersion, type Preconditions, parseTags, type Tags } from './preconditions.js';
import { choiceParameter, parseQuery } from './query.js';
import { disconnectSignal, JSON_TYPE, NOT_FOUND, sendBytes, sendJson, setExpiry, setVersion } from './reply.js';
import { type RouteContext, readJsonBody, readRouteBody, sendFailure, TIMEOUT_MS } from './route-context.js';
import { KEY_ROUTE, KEYS_ROUTE } from './routes.js';
import { sendScan } from './scan-route.js';
import { formatVersion } from './version-text.js';
import { parseView } from './view-text.js';

const NO_DOTS = 'The keys . and .. are removed from URLs, and are reachable only on the client port';

/** A condition that the store checks, or headers that the route evaluates. */
type Condition = NodeCondition | Preconditions;

const headerTags = (request: IncomingMessage, name: 'if-match' | 'if-none-match'): Tags | undefined => {
  const header = request.headers[name];
  if (header === undefined) return undefined;
  const tags = parseTags(header);
  if (tags !== undefined) return tags;
  const title = name === 'if-match' ? 'If-Match' : 'If-None-Match';
  throw invalid(
    `${title} is '${excerpt(header)}': must be * or a comma-separated list of quoted versions, such as "2.1"`,
  );
};

const conditionOf = (query: ReadonlyMap<string, string>, request: IncomingMessage): Condition => {
  refuseIgnoredHeaders(request);
  const { ifAbsent, ifVersion } = nodeConditionOf(query);
  const ifMatch = headerTags(request, 'if-match');
  const ifNoneMatch = headerTags(request, 'if-none-match');
  if (ifMatch === undefined && ifNoneMatch === undefined) return { ifAbsent, ifVersion };
  const isEquivalent = ifVersion === undefined && ifMatch === undefined && ifNoneMatch === '*';
  if ((ifAbsent || ifVersion !== undefined) && !isEquivalent) {
    throw invalid('Use either parameters or If-Match and If-None-Match for conditions, not both');
  }
  if (isEquivalent && request.method === 'PUT') return { ifAbsent: true, ifVersion };
  const only = ifMatch === undefined || ifNoneMatch !== undefined ? undefined : onlyVersion(ifMatch);
  return only === undefined ? { ifMatch, ifNoneMatch } : { ifAbsent: false, ifVersion: only };
};

const preconditionFailed = (header: string, current: Version | undefined): NodeError =>
  new NodeError(
    'VERSION_MISMATCH',
    `${header} failed: ` +
      (current === undefined ? 'the key does not exist' : `the key has version ${formatVersion(current)}`),
    { current },
  );

const PRECONDITION_FAILED = 412;
/** The codes of a failed condition. */
const CHANGED: ReadonlySet<string> = new Set(['VERSION_MISMATCH', 'ALREADY_EXISTS']);

const isRead = ({ method }: IncomingMessage): boolean => method === 'GET' || method === 'HEAD';

/** Whether a `DELETE /kv/` was meant for one key, as with an unset variable in the path. */
const lacksKey = (search: string): boolean => search === '' || search.startsWith('if_version=');

const sendNotFound = (response: ServerResponse, more: object = {}): void =>
  sendJson(response, 404, { ...NOT_FOUND, ...more });

/** Serves one request on `/kv/{key}`. */
export class KvRoutes {
  readonly #context: RouteContext;

  constructor(context: RouteContext) {
    this.#context = context;
  }

  /** @param keyPath what follows `/kv/`, still encoded */
  async serve(request: IncomingMessage, response: ServerResponse, keyPath: string, search: string): Promise<void> {
    try {
      if (keyPath === '' && request.method === 'POST') {
        await this.#batch(response, search);
        return;
      }
      if (keyPath === '' && isRead(request)) {
        await refuseBody(response, this.#context);
        await sendScan(request, response, search, this.#context, TIMEOUT_MS);
        return;
      }
      if (keyPath === '' && request.method === 'DELETE' && !lacksKey(search)) {
        await deletePrefix(response, search, this.#context);
        return;
      }
      if (keyPath === '') throw invalid(`key has 0 bytes: allowed are 1 to ${LIMITS.keyBytesMax}. ${NO_DOTS}`);
      const key = decodeKey(keyPath);
      if (request.method === 'PUT') await this.#put(request, response, key, search);
      else if (request.method === 'DELETE') await this.#delete(request, response, key, search);
      else await this.#get(request, response, key, search);
    } catch (error) {
      // An existing key is 409, or 412 if the condition came from If-None-Match.
      const isPrecondition = request.headers['if-none-match'] !== undefined && isChanged(error);
      sendFailure(response, error, this.#context, isPrecondition ? PRECONDITION_FAILED : undefined);
    }
  }

  async #get(request: IncomingMessage, response: ServerResponse, key: Uint8Array, search: string): Promise<void> {
    const query = parseQuery(search, KEY_ROUTE.GET);
    const freshness = freshnessOf(query);
    const view = parseView(query.get('view'));
    // A malformed If-None-Match matches no version.
    const known = request.headers['if-none-match'];
    const ifNoneMatch = known === undefined ? undefined : parseTags(known);
    const conditions = { ifMatch: headerTags(request, 'if-match'), ifNoneMatch };
    const { operations } = this.#context;
    const deadlineMs = operations.deadline(TIMEOUT_MS);
    const found = await (view === undefined
      ? operations.get(key, freshness, deadlineMs)
      : operations.getInView(view, key, freshness, deadlineMs));
    if (found === undefined) {
      sendNotFound(response);
      return;
    }
    setVersion(response, found.version);
    setExpiry(response, found.expiresAtMs);
    // After a 304, a cache keeps the headers that the response lacks, such as that of a removed expiry.
    response.setHeader('cache-control', found.expiresAtMs === 0 ? 'no-cache' : 'no-store');
    const failed = failedHeader(conditions, found.version);
    if (failed === 'If-Match') throw preconditionFailed(failed, found.version);
    if (failed !== undefined) {
      response.writeHead(304).end();
      return;
    }
    response.writeHead(200, {
      'content-type': 'application/octet-stream',
      'content-length': found.value.length,
    });
    response.end(found.value);
  }

  async #put(request: IncomingMessage, response: ServerResponse, key: Uint8Array, search: string): Promise<void> {
    const query = parseQuery(search, KEY_ROUTE.PUT);
    const expiry = expiryOf(query);
    const condition = conditionOf(query, request);
    if (request.headers['content-length'] === undefined && request.headers['transfer-encoding'] === undefined)
      throw invalid('The request has no body, and nothing was written. For an empty value, send Content-Length: 0');
    const value = await readRouteBody(response, 'The value', LIMITS.valueBytesMax, this.#context);
    const written = (await this.#write({ kind: 'put', key, value, ...expiry }, condition, response))!;
    setVersion(response, written.version);
    sendJson(response, writtenStatus(written), writtenBody('put', written));
  }

  async #batch(response: ServerResponse, search: string): Promise<void> {
    const query = parseQuery(search, KEYS_ROUTE.POST);
    const batch = parseBatch(await readJsonBody(response, 'batch', this.#context));
    const hasWrites = batch.some(({ kind }) => kind !== 'get');
    const isAtomic = choiceParameter('atomic', query.get('atomic'), ['true', 'false'], `${hasWrites}`) === 'true';
    if (hasWrites)
      refuseIgnoredHeaders(
        response.req,
        'A batch takes neither If-Match nor If-None-Match: give each write its condition',
      );
    const run = isAtomic ? runAtomicBatch : runBatch;
    const deadlineMs = this.#context.operations.deadline(TIMEOUT_MS);
    const { account } = this.#context;
    await account.operations.acquire(batch.length, deadlineMs);
    const results = await run(batch, this.#context, deadlineMs, disconnectSignal(response)).finally(() =>
      account.operations.add(-batch.length),
    );
    const failure = batchFailure(results);
    const text = failure
      ? JSON.stringify(failure.body)
      : `[${results.map((each) => JSON.stringify(each)).join(',\n')}]`;
    const body = Buffer.from(`${text}\n`);
    sendBytes(response, failure?.status ?? 200, body, JSON_TYPE);
    account.keepResponse(body.length);
  }

  async #delete(request: IncomingMessage, response: ServerResponse, key: Uint8Array, search: string): Promise<void> {
    const query = parseQuery(search, KEY_ROUTE.DELETE);
    const condition = conditionOf(query, request);
    await refuseBody(response, this.#context);
    const written = await this.#write({ kind: 'delete', key }, condition, response);
    if (written === undefined) {
      sendNotFound(response, { deleted: false });
      return;
    }
    setVersion(response, written.version);
    sendJson(response, writtenStatus(written), writtenBody('delete', written));
  }

  /**
   * Writes if `condition` holds. Returns undefined for a delete that was skipped because the key does not exist.
   * @throws NodeError also if the condition fails
   */
  async #write(write: SingleWrite, condition: Condition, response: ServerResponse): Promise<Written | undefined> {
    const { operations } = this.#context;
    const deadlineMs = operations.deadline(TIMEOUT_MS);
    const signal = disconnectSignal(response);
    if ('ifAbsent' in condition) return operations.write({ ...write, ...condition }, deadlineMs, signal);
    while (true) {
      const found = await operations.get(write.key, { consistency: 'linearizable', maxStalenessMs: 0 }, deadlineMs);
      const failed = failedHeader(condition, found?.version);
      if (failed !== undefined) throw preconditionFailed(failed, found?.version);
      if (found === undefined && write.kind === 'delete') return undefined;
      const unchanged = { ifAbsent: found === undefined, ifVersion: found?.version };
      try {
        return await operations.write({ ...write, ...unchanged }, deadlineMs, signal);
      } catch (error) {
        // A concurrent write changed the key. Evaluate the headers again.
        if (!isChanged(error)) throw error;
      }
    }
  }
}

/** Whether a write failed on its condition. */
const isChanged = (error: unknown): boolean => error instanceof NodeError && CHANGED.has(error.code);
