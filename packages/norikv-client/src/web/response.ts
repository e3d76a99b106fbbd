// Interprets HTTP responses to unary Connect calls. A node responds with protobuf, or with a JSON error that contains
// an `ErrorDetail`. Anything else comes from a proxy or an unrelated server.
import { type ErrorCodeName, errorCodeName, PORTS } from 'norikv-protocol';
import { isLoopback } from '../common/address.js';
import { errorText } from '../common/errors.js';
import { handshakeProblem } from '../common/tls-errors.js';
import type { Version } from '../common/types.js';
import { responses } from './messages.js';
import { pageUrl } from './options.js';

/** Why an attempt failed. */
export interface Failure {
  readonly code: ErrorCodeName;
  readonly message: string;
  readonly current?: Version | undefined;
  readonly retryAfterMs?: number;
  /** The error comes from a node. Only a node knows whether the request was applied. */
  readonly isFromNode?: boolean;
  /** A permanent rejection by a proxy or another server. */
  readonly isRefusal?: boolean;
  /** A proxy may have forwarded the request to a node before it sent this rejection. */
  readonly mayBeForwarded?: boolean;
  /** The TLS handshake failed, so nothing was sent. */
  readonly isHandshake?: boolean;
}

/** Retryable statuses below 500: Request Timeout, Too Early and Too Many Requests. */
const RETRYABLE_STATUSES = [408, 425, 429];
const TEXT_LENGTH_MAX = 300;

/** Extracts the `ErrorDetail` of an error body. Returns undefined if the body is not from a node. */
const detailOf = (text: string): Failure | undefined => {
  try {
    const { details } = JSON.parse(text) as { details?: { type: string; value: string }[] };
    const value = details?.find(({ type }) => type === 'norikv.v1.ErrorDetail')?.value;
    if (value === undefined) return undefined;
    const { code, ...detail } = responses.error(Uint8Array.from(atob(value), (char) => char.charCodeAt(0)));
    return { ...detail, code: errorCodeName(code), isFromNode: true };
  } catch {
    return undefined;
  }
};

/** @returns the response message, or the failure */
export const readResponse = async (url: string, response: Response): Promise<Uint8Array | Failure> => {
  const { status } = response;
  const type = response.headers.get('content-type') ?? '';
  if (status === 200 && /^application\/proto\b/.test(type)) return new Uint8Array(await response.arrayBuffer());
  const text = (await response.text()).trim();
  const detail = detailOf(text);
  if (detail !== undefined) return detail;
  const body = /html/.test(type) || text === '' ? '' : `: ${text.slice(0, TEXT_LENGTH_MAX)}`;
  const message = `${url} responded with HTTP ${status}${body}`;
  if (status === 504) return { code: 'DEADLINE_EXCEEDED', message };
  if (status > 501 || RETRYABLE_STATUSES.includes(status)) return { code: 'UNAVAILABLE', message };
  const hint =
    status === 200 || status === 404 ? `. This is not a node's client port (${PORTS.client} by default)` : '';
  // Some proxies respond with 500 when their connection to the node breaks; others replace the body of any response.
  const mayBeForwarded = status === 500 || response.ok;
  return { code: 'UNAVAILABLE', message: message + hint, isRefusal: true, mayBeForwarded };
};

/**
 * Describes a request that got no response. Browsers report every cause alike, so the message names the likely ones.
 *
 * @param wasReached whether the endpoint has responded before
 */
export const noResponse = (url: string, error: unknown, wasReached: boolean): Failure => {
  const problem = handshakeProblem(error, "a CA that this runtime trusts. Add the cluster's ca.crt to those");
  if (problem !== undefined) {
    return { code: 'UNAVAILABLE', message: `Cannot connect to ${url}. ${problem}`, isHandshake: true };
  }
  const message = `No response from ${url} (${errorText(error)})`;
  const [page, target] = [pageUrl(), new URL(url)];
  let hint = '';
  if (!wasReached && page !== undefined && page.origin !== target.origin) {
    hint =
      page.protocol === 'https:' && target.protocol === 'http:' && !isLoopback(target.hostname)
        ? '. Browsers block HTTP requests from HTTPS pages; use TLS on the node, or put a TLS proxy in front of the node'
        : `. If the node is running, CORS is the likely cause; start it with --allowed-origins ${page.origin}`;
    if (target.protocol === 'https:') hint += `. Open ${url} to check that the browser trusts its certificate`;
  }
  return { code: 'UNAVAILABLE', message: message + hint };
};
