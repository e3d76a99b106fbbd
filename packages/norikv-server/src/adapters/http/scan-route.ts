// `GET /kv/`: one page of a scan, as JSON or, with `format=text`, as lines. With `count=true`, the number of keys in
// the whole range.
//
//   {"entries":[{"key":"a","value":"1","version":{"term":1,"index":2}}],"after":"a","next":"/kv/?limit=1&after=a"}
//   a<TAB>1
//
// In the text format, keys are URL-encoded so that a shell script can use them in URLs. Values escape only %, control
// characters and invalid UTF-8.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { hashTagOf, LIMITS } from 'norikv-protocol';
import { keyProblem, viewFreshnessProblem } from '../../core/requests/validation.js';
import { coveredRange } from '../../core/scan/covered-range.js';
import { decodeToken, encodeToken, NO_TOKEN, rangeOf } from '../../core/scan/scan-range.js';
import { isSnapshotLoss } from '../../core/service/view-dispatcher.js';
import type { ScanEntry } from '../../domain/kv/read.js';
import { NodeError } from '../../domain/node-error.js';
import type { ScanPage, ScanQuery } from '../../ports/kv.js';
import type { SingleOperations } from '../requests/single-operation.js';
import { bytesField } from './bytes-field.js';
import { EntryWriter, lastFields } from './entry-writer.js';
import { encodeKey, encodeLine } from './key-path.js';
import { freshnessOf } from './operation-parameters.js';
import { bytesParameter, choiceParameter, countParameter, parseQuery } from './query.js';
import { disconnectSignal, JSON_TYPE, sendBytes, sendJson, sendText } from './reply.js';
import { rangeJson } from './result-json.js';
import type { RouteContext } from './route-context.js';
import { KEY_ROUTE, KEYS_ROUTE } from './routes.js';
import { formatView, parseView } from './view-text.js';

/** How often a count or a first page is read if it keeps losing its snapshot. */
const ATTEMPTS_MAX = 3;
const NO_BYTES = new Uint8Array(0);
const SWITCH = ['true', 'false'] as const;
const FORMATS = ['json', 'text'] as const;
const TAB = Buffer.from('\t');
const NEWLINE = Buffer.from('\n');
const TEXT_TYPE = 'text/plain; charset=utf-8';

/** The URL of the next page: the current query with a new `after`. */
const nextPage = (search: string, after: Uint8Array): string => {
  const others = search.split('&').filter((part) => part !== '' && !new URLSearchParams(part).has('after'));
  // Escape characters that are not allowed in the Link header.
  const clean = others.map((part) =>
    part.replace(
      /[^!#-;=?-~]/g,
      (character) => `%${character.charCodeAt(0).toString(16).toUpperCase().padStart(2, '0')}`,
    ),
  );
  return `/kv/?${[...clean, `after=${encodeKey(after)}`].join('&')}`;
};

/** Encodes a page as JSON, with one entry per line. */
const toJson = ({ entries }: ScanPage, keysOnly: boolean, more: object): Buffer => {
  const out = new EntryWriter().ascii('{"entries":[');
  let opening = '\n{';
  for (const entry of entries) {
    out.ascii(opening).fields(entry, !keysOnly).ascii('}');
    opening = ',\n{';
  }
  return out.text(`${entries.length === 0 ? '' : '\n'}]${lastFields(more)}\n`).take();
};

const toLines = ({ entries }: ScanPage, keysOnly: boolean): Buffer =>
  Buffer.concat(
    entries.flatMap(({ key, value }) =>
      keysOnly ? [encodeKey(key), NEWLINE] : [encodeKey(key), TAB, encodeLine(value), NEWLINE],
    ),
  );

/**
 * Reads pages until one has an entry or is the last, for up to half of the timeout. A page is empty when it ends among
 * deleted or expired keys, and a script that continues after the last key it has seen would take that for the end.
 */
const firstNonEmptyPage = async (
  operations: SingleOperations,
  query: ScanQuery,
  timeoutMs: number,
): Promise<ScanPage> => {
  let page = await operations.scan(query);
  // A page of one hash tag is a snapshot, so it cannot be joined with another. The node gives it more time instead.
  if (hashTagOf(query.prefix) !== query.prefix) return page;
  while (page.entries.length === 0 && page.nextToken.length > 0) {
    if (operations.deadline(timeoutMs / 2) >= query.deadlineMs) break;
    page = await operations.scan({ ...query, token: page.nextToken });
  }
  return page;
};

/** Yields the pages of a whole range. Each has its own deadline. @throws NodeError */
async function* allPages(
  { req: { socket } }: ServerResponse,
  query: Omit<ScanQuery, 'deadlineMs'>,
  { operations, clock }: RouteContext,
  timeoutMs: number,
): AsyncGenerator<ScanPage> {
  for (let { token } = query; !query.signal?.aborted;) {
    const page = await operations.scan({ ...query, token, deadlineMs: operations.deadline(timeoutMs) });
    yield page;
    token = page.nextToken;
    if (token.length === 0) return;
    // Restart the idle timeout, since nothing is sent before the last page.
    socket.setTimeout(socket.timeout ?? 0);
    // A short page completes without yielding to the event loop.
    await new Promise<void>((resolve) => clock.nextTurn(resolve));
  }
  throw new NodeError('CANCELLED', 'The client disconnected');
}

const countKeys = async (pages: AsyncIterable<ScanPage>): Promise<ScanPage> => {
  let total = 0;
  for await (const { entries, count = 0 } of pages) total += count + entries.length;
  return { entries: [], nextToken: NO_TOKEN, count: total };
};

type Read = (query: ScanQuery) => Promise<ScanPage>;

/** The same keys without a token, which a first page cannot have. */
const asFirstPage = (query: ScanQuery): ScanQuery => {
  if (query.token.length === 0) return query;
  const { lower, lowerExclusive, upper, upperExclusive } = rangeOf(query);
  const bounds = { start: lower, startExclusive: lowerExclusive, end: upper, endInclusive: !upperExclusive };
  return { ...query, ...bounds, token: NO_TOKEN };
};

/**
 * A count, or the first page of a scan, at one instant. The node opens a snapshot only if one of its pages is not enough.
 * Nothing has been sent yet, so the loss of that snapshot starts the read again.
 * @param read reads the rest of a count, or what follows an empty page
 */
const readFromStart = async (
  query: ScanQuery,
  operations: SingleOperations,
  timeoutMs: number,
  read: Read,
): Promise<ScanPage> => {
  for (let attempt = 1; ; attempt++) {
    const deadlineMs = query.countOnly ? operations.deadline(timeoutMs) : query.deadlineMs;
    const first = await operations.scan({ ...asFirstPage(query), deadlineMs, openSnapshot: true });
    const { view } = first;
    if (view === undefined || first.entries.length > 0) return first;
    let isKept = false;
    try {
      const rest = await read({ ...query, view, token: first.nextToken });
      isKept = rest.nextToken.length > 0 && !query.signal?.aborted;
      return { ...rest, view, count: (first.count ?? 0) + (rest.count ?? 0) };
    } catch (error) {
      if (attempt === ATTEMPTS_MAX || !isSnapshotLoss(error)) throw error;
    } finally {
      if (!isKept) void operations.abandonView(view);
    }
  }
};

/** `snapshot=true`: the first page opens a snapshot, the following ones name it, and the last one closes it. */
const readSnapshot = async (
  response: ServerResponse,
  query: ScanQuery,
  operations: SingleOperations,
  read: Read,
): Promise<ScanPage> => {
  const problem = viewFreshnessProblem(query);
  if (problem !== undefined) throw problem;
  const isFirst = query.view === undefined;
  if (isFirst && query.token.length > 0) {
    throw new NodeError(
      'INVALID_ARGUMENT',
      'after with snapshot=true needs the view of the previous page: follow next, or use start to begin a new scan',
    );
  }
  if (isFirst && hashTagOf(query.prefix) !== query.prefix) {
    // This view must serve any key, so a view of a single group suffices only for a single page.
    const page = await operations.scan({ ...query, openSnapshot: true });
    if (page.view === undefined) return page;
    void operations.abandonView(page.view);
  }
  const options = { implicit: true, consistency: query.consistency === 'lease' ? 'lease' : undefined } as const;
  const view =
    query.view ?? (await operations.openView('snapshot', query.deadlineMs, disconnectSignal(response), options));
  // A later page may be requested again after a failure or a HEAD. Nobody continues from such a first page.
  let isDone = isFirst;
  try {
    const page = await read({ ...query, view });
    if (response.req.method !== 'HEAD' && !query.signal?.aborted) isDone = page.nextToken.length === 0;
    return { ...page, view };
  } finally {
    if (isDone) void operations.abandonView(view);
  }
};

/** Adds to the loss of a snapshot how far the scan has come, and how to do without one. */
const explainLoss = (error: unknown, { token, countOnly }: ScanQuery): never => {
  const isLaterPage = token.length > 0 && !countOnly;
  if (!isSnapshotLoss(error) || (!isLaterPage && error.code !== 'COMPACTED')) throw error;
  const advice = isLaterPage
    ? 'To continue in current data, pass the last key that you have received as after, with snapshot=false and without view.'
    : 'To read current data instead, pass snapshot=false.';
  const { code, message, retryAfterMs } = error;
  throw new NodeError(code, `${message} ${advice}`, { cause: error, retryAfterMs });
};

/**
 * A page of a listing. It ends early, with a cursor for the rest, at the size of a scan's page or after half of the
 * timeout.
 */
const readListing = async (operations: SingleOperations, query: ScanQuery, timeoutMs: number): Promise<ScanPage> => {
  const entries: ScanEntry[] = [];
  let bytes = 0;
  for (let token = query.token; ;) {
    const page = await operations.scan({ ...query, token });
    entries.push(...page.entries);
    for (const { key, value } of page.entries) bytes += key.length + value.length;
    token = page.nextToken;
    const isLate = operations.deadline(timeoutMs / 2) >= query.deadlineMs;
    if (token.length === 0 || bytes >= LIMITS.scanPageBytesMax || isLate) {
      return { ...page, entries: page.backward ? entries.reverse() : entries };
    }
  }
};

/** Serves one page, or a count. @throws NodeError */
export const sendScan = async (
  request: IncomingMessage,
  response: ServerResponse,
  search: string,
  context: RouteContext,
  timeoutMs: number,
): Promise<void> => {
  const { operations, account } = context;
  const query = parseQuery(search, KEYS_ROUTE.GET);
  // Without a parameter of its own, the request may be a get with an unset variable as its key.
  if (query.keys().every((name) => KEY_ROUTE.GET.some((known) => known === name)))
    throw new NodeError('INVALID_ARGUMENT', 'The key is empty. To scan, pass a prefix, or for all keys a limit');
  const isOn = (name: string) => choiceParameter(name, query.get(name), SWITCH, 'false') === 'true';
  const keysOnly = isOn('keys_only');
  const format = choiceParameter('format', query.get('format'), FORMATS, 'json');
  const after = bytesParameter(search, 'after');
  const problem = after && keyProblem(after);
  if (problem !== undefined) throw problem;
  const standard = `omit it for ${LIMITS.scanLimitDefault}`;
  const limit = query.get('limit') === 'Infinity' ? `${LIMITS.scanLimitMax}` : query.get('limit');
  const scan: ScanQuery = {
    ...freshnessOf(query),
    prefix: bytesParameter(search, 'prefix') ?? NO_BYTES,
    start: bytesParameter(search, 'start'),
    startExclusive: false,
    end: bytesParameter(search, 'end'),
    endInclusive: false,
    reverse: isOn('reverse'),
    limit: countParameter('limit', limit, LIMITS.scanLimitMax, standard),
    token: after === undefined ? NO_TOKEN : encodeToken(after),
    // JSON has the versions, which are stored with the values.
    keysOnly: keysOnly && format === 'text',
    countOnly: isOn('count'),
    withExpiry: isOn('with_expiry'),
    view: parseView(query.get('view')),
    mayBeAbandoned: true,
    deadlineMs: operations.deadline(timeoutMs),
    signal: disconnectSignal(response),
  };
  if (scan.countOnly && (keysOnly || scan.limit > 0)) {
    throw new NodeError('INVALID_ARGUMENT', 'count=true counts the whole range: omit limit and keys_only');
  }
  if (scan.withExpiry && (scan.countOnly || format === 'text')) {
    throw new NodeError('INVALID_ARGUMENT', 'with_expiry=true needs entries in JSON: omit count and format');
  }
  if (new URLSearchParams(search).has('cursor')) {
    if (after !== undefined || scan.countOnly || format === 'text' || isOn('snapshot')) {
      throw new NodeError('INVALID_ARGUMENT', 'cursor selects a page in JSON: omit after, count, format and snapshot');
    }
    const listing = { ...scan, cursor: bytesParameter(search, 'cursor') ?? NO_BYTES };
    const page = await readListing(operations, listing, timeoutMs);
    const body = toJson(page, keysOnly, { cursor: page.cursor, previous: page.previous });
    sendBytes(response, 200, body, JSON_TYPE);
    if (request.method !== 'HEAD') account.keepResponse(body.length);
    return;
  }
  const read = (each: ScanQuery): Promise<ScanPage> =>
    each.countOnly
      ? countKeys(allPages(response, each, context, timeoutMs))
      : firstNonEmptyPage(operations, each, timeoutMs);
  // By default, only a count or a first page needs an instant of its own. Nobody continues from a HEAD.
  const isStart = scan.countOnly || (after === undefined && request.method !== 'HEAD');
  const isInstant = query.has('snapshot')
    ? isOn('snapshot')
    : isStart && scan.view === undefined && viewFreshnessProblem(scan) === undefined;
  const readInstant = (): Promise<ScanPage> =>
    query.has('snapshot') && (scan.view !== undefined || !scan.countOnly)
      ? readSnapshot(response, scan, operations, read)
      : readFromStart(scan, operations, timeoutMs, read);
  const page = await (isInstant ? readInstant().catch((error) => explainLoss(error, scan)) : read(scan));
  // A page of the node covers only its own part of what `read` has joined.
  const covered = scan.view && rangeJson(coveredRange(scan, page.nextToken));
  if (scan.countOnly) {
    // With `entries`, the route has one response type in generated clients.
    if (format === 'json') sendJson(response, 200, { count: page.count, entries: [], covered });
    else sendText(response, 200, `${page.count}\n`);
    return;
  }
  const last = page.nextToken.length === 0 ? undefined : decodeToken(page.nextToken);
  const view = page.view && formatView(page.view);
  const inSnapshot = query.has('snapshot') ? '' : '&snapshot=true';
  const next = last && nextPage(view && !scan.view ? `${search}${inSnapshot}&view=${view}` : search, last);
  if (next !== undefined) response.setHeader('link', `<${next}>; rel="next"`);
  const more = last === undefined ? { covered } : { ...bytesField('after', last), next, view, covered };
  const body = format === 'json' ? toJson(page, keysOnly, more) : toLines(page, keysOnly);
  sendBytes(response, 200, body, format === 'json' ? JSON_TYPE : TEXT_TYPE);
  if (request.method !== 'HEAD') account.keepResponse(body.length);
};
