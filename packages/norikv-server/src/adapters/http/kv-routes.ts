// REST on keys: `PUT | GET | HEAD | DELETE /kv/{key}`, values as raw bodies, versions as headers. `/kv/` is about many: see scan-route.ts.
//
// Conditions come as parameters, or as the headers HTTP has for them: see preconditions.ts. The node itself checks one version, or that there is
// no such key. For all else (If-Match: *, lists) the version is read, judged here, and the write made on condition that it is still that.
import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import { LIMITS } from 'norikv-protocol';
import type { Version } from '../../domain/kv/version.js';
import { NodeError } from '../../domain/node-error.js';
import type { HeldMemory } from '../net/held-memory.js';
import type { SingleWrite, Written } from '../requests/single-operation.js';
import { parseBatch } from './batch-body.js';
import { type BatchContext, runAtomicBatch, runBatch, writtenBody, writtenStatus } from './batch-route.js';
import { goneSignal } from './gone-signal.js';
import { decodeKey } from './key-path.js';
import { freshnessOf, type NodeCondition, nodeConditionOf, ttlOf } from './operation-parameters.js';
import { failedHeader, onlyVersion, type Preconditions, parseTags, type Tags } from './preconditions.js';
import { choiceParameter, parseQuery } from './query.js';
import { announcedLength, BodyTooLarge, readBody } from './read-body.js';
import { beginJson, JSON_TYPE, NOT_FOUND, sendBytes, sendError, sendHttpError, sendJson, setVersion } from './reply.js';
import { KEY_ROUTE, KEYS_ROUTE } from './routes.js';
import { sendScan } from './scan-route.js';
import { formatVersion } from './version-text.js';

/** How long a request may take; HTTP has no deadlines of its own. */
const TIMEOUT_MS = 30_000;
const NO_DOTS = 'URLs swallow the keys . and .., which can be reached by the client port only';

/** What the routes need. */
export interface KvRouteContext extends BatchContext {
  /** Told of each value that is sent, and of values while they arrive. */
  readonly held: HeldMemory;
  /** Cuts a connection in a moment: the client shall see its answer before. */
  readonly letGo: (socket: Socket) => void;
}

const invalid = (message: string): NodeError => new NodeError('INVALID_ARGUMENT', message);

/** What a write asks of its key: something the node checks, or headers that are judged here. */
type Condition = NodeCondition | Preconditions;

const headerTags = (request: IncomingMessage, name: 'if-match' | 'if-none-match'): Tags | undefined => {
  const header = request.headers[name];
  if (header === undefined) return undefined;
  const tags = parseTags(header);
  if (tags !== undefined) return tags;
  const title = name === 'if-match' ? 'If-Match' : 'If-None-Match';
  throw invalid(`${title} is '${header}': must be * or versions, "term.index" in quotes, with commas between them`);
};

const conditionOf = (query: ReadonlyMap<string, string>, request: IncomingMessage): Condition => {
  const { ifAbsent, ifVersion } = nodeConditionOf(query);
  const ifMatch = headerTags(request, 'if-match');
  const ifNoneMatch = headerTags(request, 'if-none-match');
  if (ifMatch === undefined && ifNoneMatch === undefined) return { ifAbsent, ifVersion };
  const saysTheSame = ifVersion === undefined && ifMatch === undefined && ifNoneMatch === '*';
  if ((ifAbsent || ifVersion !== undefined) && !saysTheSame) {
    throw invalid('Give conditions as parameters or as If-Match and If-None-Match, not as both');
  }
  if (saysTheSame && request.method === 'PUT') return { ifAbsent: true, ifVersion };
  const only = ifMatch === undefined || ifNoneMatch !== undefined ? undefined : onlyVersion(ifMatch);
  return only === undefined ? { ifMatch, ifNoneMatch } : { ifAbsent: false, ifVersion: only };
};

const preconditionFailed = (header: string, current: Version | undefined): NodeError =>
  new NodeError(
    'VERSION_MISMATCH',
    `${header} does not hold: ${current === undefined ? 'there is no such key' : `the key has version ${formatVersion(current)}`}`,
    { current },
  );

const PRECONDITION_FAILED = 412;
/** Codes of a write whose condition did not hold. */
const CHANGED: ReadonlySet<string> = new Set(['VERSION_MISMATCH', 'ALREADY_EXISTS']);

/** What a batch may say that it is: JSON, or what clients say that were told nothing. */
const BATCH_TYPE = /^(application|text)\/((.*\+)?json|plain|octet-stream|x-www-form-urlencoded)\s*(;|$)/i;

/** Why the body of a batch is not even read. */
const unreadableBatch = ({ headers }: IncomingMessage): string | undefined => {
  const { 'content-type': type, 'content-encoding': encoding } = headers;
  if (encoding !== undefined && encoding.toLowerCase() !== 'identity') {
    return `Content-Encoding is '${encoding}': send a batch uncompressed`;
  }
  if (type === undefined || BATCH_TYPE.test(type)) return undefined;
  return `Content-Type is '${type}': send a batch as application/json`;
};

const isRead = ({ method }: IncomingMessage): boolean => method === 'GET' || method === 'HEAD';

const sendNotFound = (response: ServerResponse, more: object = {}): void =>
  sendJson(response, 404, { ...NOT_FOUND, ...more });

/** Serves one request on `/kv/{key}`. */
export class KvRoutes {
  readonly #context: KvRouteContext;

  constructor(context: KvRouteContext) {
    this.#context = context;
  }

  /** The same for a caller that is in a trace. */
  within(traceparent: string | undefined): KvRoutes {
    const operations = this.#context.operations.within(traceparent);
    return operations === this.#context.operations ? this : new KvRoutes({ ...this.#context, operations });
  }

  /** @param keyPath what follows `/kv/`, still encoded */
  async serve(request: IncomingMessage, response: ServerResponse, keyPath: string, search: string): Promise<void> {
    try {
      if (keyPath === '' && request.method === 'POST') {
        await this.#batch(request, response, search);
        return;
      }
      if (keyPath === '' && isRead(request)) {
        await sendScan(request, response, search, this.#context, TIMEOUT_MS);
        return;
      }
      if (keyPath === '') throw invalid(`key has 0 bytes: allowed are 1 to ${LIMITS.keyBytesMax}. ${NO_DOTS}`);
      const key = decodeKey(keyPath);
      if (request.method === 'PUT') await this.#put(request, response, key, search);
      else if (request.method === 'DELETE') await this.#delete(request, response, key, search);
      else await this.#get(request, response, key, search);
    } catch (error) {
      if (error instanceof BodyTooLarge) this.#cutOff(request, response, error.message);
      else {
        if (!(error instanceof NodeError)) this.#context.defect(error);
        if (response.headersSent) return;
        // That the key exists is a conflict, unless the client has asked for it as a precondition.
        const isPrecondition = request.headers['if-none-match'] !== undefined && isChanged(error);
        sendError(response, error, this.#context.httpAddress, isPrecondition ? PRECONDITION_FAILED : undefined);
      }
    }
  }

  async #get(request: IncomingMessage, response: ServerResponse, key: Uint8Array, search: string): Promise<void> {
    const freshness = freshnessOf(parseQuery(search, KEY_ROUTE.GET));
    // What is no tag at all names no version that the client has.
    const known = request.headers['if-none-match'];
    const ifNoneMatch = known === undefined ? undefined : parseTags(known);
    const conditions = { ifMatch: headerTags(request, 'if-match'), ifNoneMatch };
    const { operations } = this.#context;
    const found = await operations.get(key, freshness, operations.deadline(TIMEOUT_MS));
    if (found === undefined) {
      sendNotFound(response);
      return;
    }
    setVersion(response, found.version);
    response.setHeader('cache-control', 'no-cache');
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
    this.#context.held.count(found.value.length);
  }

  async #put(request: IncomingMessage, response: ServerResponse, key: Uint8Array, search: string): Promise<void> {
    const query = parseQuery(search, KEY_ROUTE.PUT);
    if (request.headers['content-range'] !== undefined) throw invalid('A value is written whole: no Content-Range');
    const ttlMs = ttlOf(query);
    const condition = conditionOf(query, request);
    const value = await this.#readBody(request, response, 'The value', LIMITS.valueBytesMax);
    const written = (await this.#write({ kind: 'put', key, value, ttlMs }, condition, response))!;
    setVersion(response, written.version);
    sendJson(response, writtenStatus(written), writtenBody('put', written));
  }

  async #batch(request: IncomingMessage, response: ServerResponse, search: string): Promise<void> {
    const query = parseQuery(search, KEYS_ROUTE.POST);
    const isAtomic = choiceParameter('atomic', query.get('atomic'), ['true', 'false'], 'false') === 'true';
    const unreadable = unreadableBatch(request);
    if (unreadable !== undefined) {
      sendHttpError(response, 415, 'UNSUPPORTED_MEDIA_TYPE', unreadable);
      return;
    }
    const batch = parseBatch(await this.#readBody(request, response, 'The batch', LIMITS.requestBytesMax));
    const run = isAtomic ? runAtomicBatch : runBatch;
    const deadlineMs = this.#context.operations.deadline(TIMEOUT_MS);
    const results = await run(batch, this.#context, deadlineMs, goneSignal(response));
    const body = Buffer.from(`[${results.map((result) => JSON.stringify(result)).join(',\n')}]\n`);
    sendBytes(response, 200, body, JSON_TYPE);
    this.#context.held.count(body.length);
  }

  async #delete(request: IncomingMessage, response: ServerResponse, key: Uint8Array, search: string): Promise<void> {
    const query = parseQuery(search, KEY_ROUTE.DELETE);
    const written = await this.#write({ kind: 'delete', key }, conditionOf(query, request), response);
    if (written === undefined) {
      sendNotFound(response, { deleted: false });
      return;
    }
    setVersion(response, written.version);
    sendJson(response, writtenStatus(written), writtenBody('delete', written));
  }

  /** Writes if `condition` holds; undefined: there was nothing to delete. @throws NodeError also if it does not hold */
  async #write(write: SingleWrite, condition: Condition, response: ServerResponse): Promise<Written | undefined> {
    const { operations } = this.#context;
    const deadlineMs = operations.deadline(TIMEOUT_MS);
    const signal = goneSignal(response);
    if ('ifAbsent' in condition) return operations.write({ ...write, ...condition }, deadlineMs, signal);
    while (true) {
      const found = await operations.get(write.key, { consistency: 'lease', maxStalenessMs: 0 }, deadlineMs);
      const failed = failedHeader(condition, found?.version);
      if (failed !== undefined) throw preconditionFailed(failed, found?.version);
      if (found === undefined && write.kind === 'delete') return undefined;
      const unchanged = { ifAbsent: found === undefined, ifVersion: found?.version };
      try {
        return await operations.write({ ...write, ...unchanged }, deadlineMs, signal);
      } catch (error) {
        // Somebody else was quicker: what is there now is judged anew.
        if (!isChanged(error)) throw error;
      }
    }
  }

  #readBody(request: IncomingMessage, response: ServerResponse, name: string, bytesMax: number): Promise<Uint8Array> {
    const fits = !(announcedLength(request) > bytesMax);
    if (fits && request.headers.expect?.toLowerCase() === '100-continue') response.writeContinue();
    return readBody(request, name, bytesMax, this.#context.held.arriving(request.socket));
  }

  /** Answers 413 and reads on for a moment: a client that is still sending must not find the connection cut before it has seen that. */
  #cutOff(request: IncomingMessage, response: ServerResponse, message: string): void {
    response.shouldKeepAlive = false;
    response.write(beginJson(response, 413, { code: 'INVALID_ARGUMENT', message }));
    // The end of the answer cuts the connection.
    if (request.readableEnded) response.end();
    else request.once('end', () => response.end()).resume();
    this.#context.letGo(request.socket);
  }
}

/** True if a write failed since its key is not as it was to be. */
const isChanged = (error: unknown): boolean => error instanceof NodeError && CHANGED.has(error.code);
