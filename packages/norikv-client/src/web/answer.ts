// What came back for a request: the message of the answer, or why there is none. Calls are Connect's unary ones: an answer is protobuf, a
// refusal JSON with an `ErrorDetail`. Whatever else comes is not from a node, but from a proxy, or from a server that is something else.
import { type ErrorCodeName, errorCodeName, PORTS } from 'norikv-protocol';
import { errorText } from '../errors.js';
import type { Version } from '../types.js';
import { answers } from './messages.js';
import { pageUrl } from './options.js';

/** Why an attempt did not succeed. */
export interface Failure {
  readonly code: ErrorCodeName;
  readonly message: string;
  readonly current?: Version | undefined;
  readonly retryAfterMs?: number;
  /** Said by a node; anybody else cannot know whether the request was carried out. */
  readonly isFromNode?: boolean;
  /** Said for certain by somebody else, who would say it again. */
  readonly isRefusal?: boolean;
  /** A proxy may have sent this refusal after it had forwarded the request to a node. */
  readonly mayBeForwarded?: boolean;
}

/** Statuses below 500 that may pass: timeout, too early, too many requests. */
const PASSING = [408, 425, 429];
const TEXT_LENGTH_MAX = 300;

/** The `ErrorDetail` of a refusal; undefined: it has none, and is not from a node. */
const detailOf = (text: string): Failure | undefined => {
  try {
    const { details } = JSON.parse(text) as { details?: { type: string; value: string }[] };
    const value = details?.find(({ type }) => type === 'norikv.v1.ErrorDetail')?.value;
    if (value === undefined) return undefined;
    const { code, ...said } = answers.error(Uint8Array.from(atob(value), (char) => char.charCodeAt(0)));
    return { ...said, code: errorCodeName(code), isFromNode: true };
  } catch {
    return undefined;
  }
};

/** @returns the message, or why there is none */
export const readAnswer = async (url: string, response: Response): Promise<Uint8Array | Failure> => {
  const { status } = response;
  const type = response.headers.get('content-type') ?? '';
  if (status === 200 && /^application\/proto\b/.test(type)) return new Uint8Array(await response.arrayBuffer());
  const text = (await response.text()).trim();
  const detail = detailOf(text);
  if (detail !== undefined) return detail;
  const said = /html/.test(type) || text === '' ? '' : `: ${text.slice(0, TEXT_LENGTH_MAX)}`;
  const message = `${url} answered with HTTP ${status}${said}`;
  if (status === 504) return { code: 'DEADLINE_EXCEEDED', message };
  if (status > 501 || PASSING.includes(status)) return { code: 'UNAVAILABLE', message };
  const hint =
    status === 200 || status === 404 ? `. That is no node's client port, which is ${PORTS.client} by default` : '';
  // Some proxies respond with 500 when their connection to the node breaks; others replace the body of any response.
  const mayBeForwarded = status === 500 || response.ok;
  return { code: 'UNAVAILABLE', message: message + hint, isRefusal: true, mayBeForwarded };
};

const isLoopback = ({ hostname }: URL): boolean => /^(localhost|127\..*|\[::1\])$/.test(hostname);

/**
 * What a request without any answer comes down to. A browser says the same of all of them, so the likely causes are named.
 * @param wasReached whether the endpoint has answered before
 */
export const noAnswer = (url: string, error: unknown, wasReached: boolean): Failure => {
  const message = `No answer from ${url} (${errorText(error)})`;
  const [page, target] = [pageUrl(), new URL(url)];
  let hint = '';
  if (!wasReached && page !== undefined && page.origin !== target.origin) {
    hint =
      page.protocol === 'https:' && target.protocol === 'http:' && !isLoopback(target)
        ? '. Browsers let no page that came by https ask http: put a proxy with TLS before the node'
        : `. If it runs, it most likely refuses pages of ${page.origin}: start the node with --allowed-origins ${page.origin}`;
  }
  return { code: 'UNAVAILABLE', message: message + hint };
};
