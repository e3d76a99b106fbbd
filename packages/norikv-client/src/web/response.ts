// Interprets HTTP responses to Connect calls. A node responds with protobuf, or with a JSON error that contains an
// `ErrorDetail`. Anything else comes from a proxy or an unrelated server.
import { type ErrorCodeName, errorCodeName, MESSAGE_PREFIX_BYTES, PORTS } from 'norikv-protocol';
import { isLoopback } from '../common/address.js';
import { errorText } from '../common/errors.js';
import { handshakeProblem } from '../common/tls-errors.js';
import type { Version } from '../common/types.js';
import { join, responses } from './messages.js';
import { pageUrl } from './options.js';

/** Why an attempt failed. */
export interface Failure {
  readonly code: ErrorCodeName | 'CLUSTER_MISMATCH';
  readonly message: string;
  readonly current?: Version | undefined;
  readonly retryAfterMs?: number;
  readonly writeIndex?: number | undefined;
  /** The error comes from a node. Only a node knows whether the request was applied. */
  readonly isFromNode?: boolean;
  /** A permanent rejection by a proxy or another server. */
  readonly isRefusal?: boolean;
  /** A proxy may have forwarded the request to a node before it sent this rejection. */
  readonly mayBeForwarded?: boolean;
  /** The TLS handshake failed. */
  readonly isHandshake?: boolean;
  /** No connection was made. Only some runtimes reveal that. */
  readonly isUnsent?: boolean;
  /** Nothing came from the node: it is down or frozen, or the proxy cannot reach it. */
  readonly isUnreachable?: boolean;
  /** The client stopped waiting for the response. */
  readonly isStall?: boolean;
  /** The node is not known to be silent meanwhile, so it may still give its verdict. */
  readonly isHeld?: boolean;
  /** The node holds the attempt, and says that it has no quorum. */
  readonly isIsolated?: boolean;
  /** Nothing was sent, because a health check found the node not ready. */
  readonly isUnready?: boolean;
  /** No other endpoint may be tried. */
  readonly isFinal?: boolean;
  /** What a framework's `fetch` threw to stop rendering. The caller must get it unchanged. */
  readonly interrupt?: unknown;
}

/** Whether this attempt of a write was definitely not applied. After `COMMIT_TIMEOUT` it may still commit. */
export const isNotApplied = (result: Uint8Array | Failure): boolean => {
  if (result instanceof Uint8Array) return false;
  if (result.isFromNode) return !['COMMIT_TIMEOUT', 'OUTCOME_UNKNOWN', 'INTERNAL'].includes(result.code);
  return result.isUnsent === true || (result.isRefusal === true && result.mayBeForwarded !== true);
};

/** Retryable statuses below 500: Request Timeout, Too Early and Too Many Requests. */
const RETRYABLE_STATUSES = [408, 425, 429];
const TEXT_LENGTH_MAX = 300;

/** The flag of the last message of a stream, which is JSON. */
export const END_OF_STREAM = 2;

/** A Connect error. At the end of a stream it is nested in `error`. */
interface ErrorBody {
  readonly details?: readonly { readonly type: string; readonly value: string }[];
  readonly error?: ErrorBody;
}

/** Extracts the `ErrorDetail` of an error body. Returns undefined if the body is not from a node. */
export const detailOf = (text: string): Failure | undefined => {
  try {
    const body = JSON.parse(text) as ErrorBody;
    const { details } = body.error ?? body;
    const value = details?.find(({ type }) => type === 'norikv.v1.ErrorDetail')?.value;
    if (value === undefined) return undefined;
    const { code, ...detail } = responses.error(Uint8Array.from(atob(value), (char) => char.charCodeAt(0)));
    return { ...detail, code: errorCodeName(code), isFromNode: true };
  } catch {
    return undefined;
  }
};

/** Reads a body to its end, or until `onChunk` returns true for the chunks so far. */
const readBody = async (response: Response, onChunk: (chunks: Uint8Array[]) => unknown): Promise<Uint8Array> => {
  // React Native has no streams.
  if (!response.body) return new Uint8Array(await response.arrayBuffer());
  const reader = response.body.getReader();
  const chunks: Uint8Array[] = [];
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    chunks.push(next.value);
    if (onChunk(chunks) !== true) continue;
    reader.cancel().catch(() => {});
    break;
  }
  return join(chunks);
};

/** The end of the first message of a stream; infinity if its prefix is incomplete. */
export const firstMessageEnd = (body: Uint8Array): number =>
  body.length < MESSAGE_PREFIX_BYTES
    ? Number.POSITIVE_INFINITY
    : MESSAGE_PREFIX_BYTES + new DataView(body.buffer, body.byteOffset).getUint32(1);

export const isStream = ({ status, headers }: Response): boolean =>
  status === 200 && /^application\/connect\+proto\b/.test(headers.get('content-type') ?? '');

/** Like {@link readResponse}, for the first message of a stream. */
export const readFirstMessage: typeof readResponse = async (url, response, onProgress) => {
  if (!isStream(response)) return readResponse(url, response, onProgress);
  const body = await readBody(response, (chunks) => {
    onProgress();
    const received = join(chunks);
    return received.length >= firstMessageEnd(received);
  });
  const end = firstMessageEnd(body);
  const message = body.subarray(MESSAGE_PREFIX_BYTES, end);
  if (body[0] === 0 && body.length >= end) return message;
  const detail = body[0] === END_OF_STREAM ? detailOf(new TextDecoder().decode(message)) : undefined;
  return detail ?? { code: 'UNAVAILABLE', message: `${url} has not reported its cluster` };
};

/**
 * @param onProgress called for each part of the message
 * @returns the response message, or the failure
 */
export const readResponse = async (
  url: string,
  response: Response,
  onProgress: () => void,
): Promise<Uint8Array | Failure> => {
  const { status } = response;
  const type = response.headers.get('content-type') ?? '';
  if (status === 200 && /^application\/proto\b/.test(type)) return readBody(response, onProgress);
  const text = (await response.text()).trim();
  const detail = detailOf(text);
  if (detail !== undefined) return detail;
  const body = /html/.test(type) || text === '' ? '' : `: ${text.slice(0, TEXT_LENGTH_MAX)}`;
  const message = `${url} responded with HTTP ${status}${body}`;
  if (status === 504) return { code: 'DEADLINE_EXCEEDED', message, isUnreachable: true };
  if (status > 501) return { code: 'UNAVAILABLE', message, isUnreachable: true };
  if (RETRYABLE_STATUSES.includes(status)) return { code: 'UNAVAILABLE', message };
  const hint =
    status === 200 || status === 404 ? `. This is not a node's client port (${PORTS.client} by default)` : '';
  // Some proxies respond with 500 when their connection to the node breaks; others replace the body of any response.
  const mayBeForwarded = status === 500 || response.ok;
  return { code: 'UNAVAILABLE', message: message + hint, isRefusal: true, mayBeForwarded };
};

/** Whether an error of Node.js says that no connection was made. With several addresses it has one error for each. */
const isConnectError = (error: unknown): boolean => {
  if (typeof error !== 'object' || error === null) return false;
  const { syscall, code, errors, cause } = error as Readonly<Record<string, unknown>>;
  if (syscall === 'connect' || syscall === 'getaddrinfo' || code === 'UND_ERR_CONNECT_TIMEOUT') return true;
  return Array.isArray(errors) ? errors.length > 0 && errors.every(isConnectError) : isConnectError(cause);
};

/**
 * Describes a request that got no response. Browsers report every cause alike, so the message names the likely ones.
 *
 * @param wasReached whether the endpoint has responded before
 */
export const noResponse = (url: string, error: unknown, wasReached: boolean): Failure => {
  // Next.js throws an error with a digest to turn a static page into a dynamic one.
  if (typeof (error as { digest?: unknown } | undefined)?.digest === 'string') {
    return { code: 'CANCELLED', message: errorText(error), isUnsent: true, interrupt: error };
  }
  const problem = handshakeProblem(error, "a CA that this runtime trusts. Add the cluster's ca.crt to those");
  if (problem !== undefined) {
    return { code: 'UNAVAILABLE', message: `Cannot connect to ${url}. ${problem}`, isHandshake: true, isUnsent: true };
  }
  const message = `No response from ${url} (${errorText(error)})`;
  const page = pageUrl();
  const target = new URL(url);
  let hint = '';
  if (!wasReached && page !== undefined && page.origin !== target.origin) {
    hint =
      page.protocol === 'https:' && target.protocol === 'http:' && !isLoopback(target.hostname)
        ? '. Browsers block HTTP requests from HTTPS pages; enable TLS, or put a TLS proxy in front of the node'
        : `. If the node is running, CORS is the likely cause; start it with --allowed-origins ${page.origin}`;
    if (target.protocol === 'https:') hint += `. Open ${url} to check that the browser trusts its certificate`;
  }
  return { code: 'UNAVAILABLE', message: message + hint, isUnreachable: true, isUnsent: isConnectError(error) };
};
