import type { ServerResponse } from 'node:http';
import type { Clock } from 'nori-io';
import { ERROR_TABLE, LIMITS } from 'norikv-protocol';
import type { Caller } from '../../core/access/caller.js';
import type { Admission } from '../../core/admission/admission.js';
import { invalid } from '../../core/requests/validation.js';
import type { Holdings } from '../../domain/holders.js';
import { NodeError } from '../../domain/node-error.js';
import type { ChangeBatch, WatchQuery } from '../../ports/change-feed.js';
import { WatchCall, type Watches } from '../requests/watch-call.js';
import { EntryWriter } from './entry-writer.js';
import { refuseBody } from './ignored-input.js';
import {
  bytesElement,
  decodeBody,
  durationOf,
  knownFields,
  listOf,
  nonEmptyPrefix,
  parseStrictJson,
  shown,
} from './json-body.js';
import { bytesParameters, choiceParameter, durationParameter, parseQuery } from './query.js';
import { errorBody } from './reply.js';
import { writeBatchJson } from './result-json.js';
import { type RouteContext, readJsonBody, sendFailure, TIMEOUT_MS } from './route-context.js';
import { WATCH_ROUTE } from './routes.js';

const FIELDS = ['keys', 'prefixes', 'initial', 'partial', 'cursor', 'progressIntervalMs'];

const HEADERS = {
  'content-type': 'text/event-stream',
  // These two headers keep proxies from buffering the events: the first for compression, the second in nginx.
  'cache-control': 'no-store, no-transform',
  'x-accel-buffering': 'no',
};
/** An event is copied once, and JSON or base64 is longer than the keys and values. */
const JSON_EXPANSION = 4;
const KEEPALIVE = ': keepalive\n\n';

/** What an event leaves the client knowing, apart from its changes. */
const stateOf = ({ cursor, synced, unreachableGroups }: ChangeBatch): string =>
  `${cursor} ${synced} ${unreachableGroups}`;

const eventOf = (batch: ChangeBatch): Buffer => {
  const id = batch.cursor || batch.resume;
  const out = new EntryWriter().text(id === undefined ? 'data: ' : `id: ${id}\ndata: `);
  return writeBatchJson(out, batch).ascii('\n\n').take();
};

const startEvents = (response: ServerResponse): void => {
  response.shouldKeepAlive = false;
  response.writeHead(200, HEADERS);
};

const errorEvent = (body: object): string => `event: error\ndata: ${JSON.stringify(body)}\n\n`;

/**
 * Sends a temporary failure to an `EventSource` as an event, because any status but 200 would close it for good.
 * @returns false if the failure should have its HTTP status instead
 */
export const sendRetryEvent = (response: ServerResponse, error: unknown): boolean => {
  const { method, headers } = response.req;
  const isEventSource = method === 'GET' && /\btext\/event-stream\b/i.test(headers.accept ?? '');
  const body = errorBody(error);
  const isTemporary = ERROR_TABLE[body.code].retryable || body.code === 'DEADLINE_EXCEEDED';
  if (!isEventSource || !isTemporary || response.headersSent) return false;
  startEvents(response);
  // A stream's first event would otherwise clear the client's last ID (WHATWG HTML, section 9.2.6).
  const id = headers['last-event-id'];
  response.end(`${id ? `id: ${id}\n` : ''}${errorEvent(body)}`);
  return true;
};

/** Resolves when the text has been handed to the kernel, or the connection is closed. */
const write = (response: ServerResponse, text: string | Buffer): Promise<void> =>
  new Promise((resolve) => {
    const done = () => {
      response.off('close', done);
      resolve();
    };
    response.once('close', done).write(text, done);
  });

/**
 * `GET /watch` and `POST /watch`: a watch as server-sent events (WHATWG HTML, section 9.2).
 *
 * 1. The headers go out with the first batch, so that an earlier failure has its HTTP status. The exception is
 *    {@link sendRetryEvent}.
 * 2. Each batch is one event whose ID is the cursor, or during the initial state its `resume`.
 * 3. A batch without news is a comment. It keeps proxies and the port's idle timeout from closing the connection.
 * 4. A later failure is an `error` event, after which the connection closes.
 *
 * Invariants:
 *
 * - The next batch is taken only after the last has been written, so a slow client holds one event.
 * - Keys and values occur only inside JSON, which escapes CR and LF, so they cannot begin a field or an event.
 */
export class WatchRoute {
  readonly #watches: Watches;
  readonly #streamsMax: number;
  readonly #holdings: Holdings;

  constructor(streamsMax: number, clock: Clock, admission: Admission) {
    this.#holdings = admission.holdingsOf('restWatches', {
      used: () => this.#watches.open.size,
      max: () => streamsMax,
    });
    this.#streamsMax = streamsMax;
    this.#watches = { clock, expansion: JSON_EXPANSION, open: new Map() };
  }

  /** Ends all watches and refuses new ones. */
  drain(): void {
    const refusal = new NodeError('UNAVAILABLE', 'The node is shutting down; resume the watch at another node');
    this.#watches.refusal = refusal;
    for (const call of this.#watches.open.values()) call.end(refusal);
  }

  async serve(response: ServerResponse, search: string, caller: Caller, context: RouteContext): Promise<void> {
    try {
      const call = this.#open(response, caller, context);
      call.start(await readQuery(response, search, context));
      await this.#stream(response, call);
    } catch (error) {
      if (sendRetryEvent(response, error)) return;
      sendFailure(response, error, context);
      if (response.statusCode !== 200 || response.destroyed) return;
      response.end(errorEvent(errorBody(error, context.httpAddress)));
    }
  }

  #open(response: ServerResponse, caller: Caller, { account }: RouteContext): WatchCall {
    const { holder } = account;
    if (this.#watches.open.size >= this.#streamsMax && !this.#holdings.fitsReserve(holder, 1)) {
      const message = `This node has its limit of ${this.#streamsMax} watches over REST; use another node or an SDK`;
      throw account.host.refusals.full(message, 1000);
    }
    const call = new WatchCall(this.#watches, response.req.socket, caller, account);
    this.#holdings.add(holder, 1);
    response.once('close', () => {
      call.close();
      this.#holdings.add(holder, -1);
    });
    return call;
  }

  /** Returns only for a HEAD request. @throws NodeError why the watch has ended */
  async #stream(response: ServerResponse, call: WatchCall): Promise<void> {
    const expire = () =>
      call.end(new NodeError('DEADLINE_EXCEEDED', `The watch did not start within ${TIMEOUT_MS} ms`));
    const deadline = this.#watches.clock.setTimer(TIMEOUT_MS, expire, { unref: true });
    let state: string | undefined;
    // A function of its own, so that an idle watch does not keep its last batch alive.
    const send = (batch: ChangeBatch): Promise<void> | undefined => {
      if (!response.headersSent) startEvents(response);
      if (response.req.method === 'HEAD') return void response.end();
      const isNews = batch.changes.length > 0 || batch.reset || stateOf(batch) !== state;
      state = stateOf(batch);
      return write(response, isNews ? eventOf(batch) : KEEPALIVE);
    };
    await call
      .next()
      .finally(() => deadline.cancel())
      .then(send);
    while (!response.writableEnded) await call.next().then(send);
  }
}

/** `Last-Event-ID` outranks the cursor, because an `EventSource` reconnects with its original URL. */
const readQuery = async (response: ServerResponse, search: string, context: RouteContext): Promise<WatchQuery> => {
  const { method, headers } = response.req;
  if (method === 'POST') parseQuery(search, WATCH_ROUTE.POST);
  else await refuseBody(response, context);
  const query = method === 'POST' ? watchOfBody(await readJsonBody(response, 'watch', context)) : watchOfQuery(search);
  // In the protocol, the empty prefix stands for all keys.
  const prefixes = query.keys.length + query.prefixes.length === 0 ? [new Uint8Array(0)] : query.prefixes;
  return {
    ...query,
    prefixes,
    expiries: true,
    cursor: (headers['last-event-id'] as string | undefined) || query.cursor,
  };
};

/** An empty cursor needs `initial`, since starting at the present would skip the changes after a lost cursor. */
const toCursor = (cursor: string | undefined, initial: boolean): string => {
  if (cursor?.trim() === '' && !initial) throw invalid('cursor is empty: omit it, or set initial to true');
  return cursor?.trim() ?? '';
};

/** Parses the query of `GET /watch`. The node checks the limits. @throws NodeError `INVALID_ARGUMENT` */
const watchOfQuery = (search: string): WatchQuery => {
  const query = parseQuery(search, WATCH_ROUTE.GET, ['key', 'prefix']);
  const flag = (name: string): boolean => choiceParameter(name, query.get(name), ['true', 'false'], 'false') === 'true';
  const initial = flag('initial');
  const standard = `omit it for ${LIMITS.watchProgressMsDefault}`;
  return {
    keys: bytesParameters(search, 'key'),
    prefixes: bytesParameters(search, 'prefix'),
    initial,
    partial: flag('partial'),
    cursor: toCursor(query.get('cursor'), initial),
    progressIntervalMs: durationParameter('progress_interval_ms', query.get('progress_interval_ms'), standard),
  };
};

/** Parses the body of `POST /watch`. @throws NodeError `INVALID_ARGUMENT` */
const watchOfBody = (body: Uint8Array): WatchQuery => {
  const fields = knownFields(parseStrictJson(decodeBody(body), 'The body'), FIELDS);
  const flag = (name: string): boolean => {
    const given = fields.get(name) ?? false;
    if (typeof given !== 'boolean') throw invalid(`${name} is ${shown(given)}: must be true or false`);
    return given;
  };
  const initial = flag('initial');
  const cursor = fields.get('cursor') ?? undefined;
  if (cursor !== undefined && typeof cursor !== 'string') throw invalid(`cursor is ${shown(cursor)}: must be a string`);
  const keys = listOf(fields, 'keys', LIMITS.watchRangesMax, (given) => bytesElement(given, 'key'));
  const prefixes = listOf(fields, 'prefixes', LIMITS.watchRangesMax, (given) =>
    nonEmptyPrefix(bytesElement(given, 'prefix')),
  );
  // A watch without a selection has all keys.
  const empty = keys.length + prefixes.length === 0 && ['keys', 'prefixes'].find((name) => fields.get(name) != null);
  if (empty) throw invalid(`${empty} is empty: list at least one, or omit the field`);
  return {
    keys,
    prefixes,
    initial,
    partial: flag('partial'),
    cursor: toCursor(cursor, initial),
    progressIntervalMs: durationOf(fields, 'progressIntervalMs'),
  };
};
