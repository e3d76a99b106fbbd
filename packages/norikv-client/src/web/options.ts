import { addressOf, type Endpoint, endpointText, isLoopback, parseEndpointList } from '../common/address.js';
import { checkCall, shape } from '../common/call-options.js';
import { checkFlag, checkInteger, checkTimeout, toClusterId } from '../common/checks.js';
import { invalidArgument } from '../common/errors.js';
import { type Token, tokenSource } from '../common/token.js';

/** Options of `NoriClient.connect`. */
export interface NoriClientOptions {
  /**
   * URLs of nodes or of a reverse proxy, such as `https://app.example/kv`, or a path such as `/kv` in a page.
   * `host:port` and `host` (port 7447) mean plain HTTP. Pass an array or a comma-separated string. When an endpoint
   * fails, the client fails over to the next.
   */
  readonly endpoints: Endpoint | readonly Endpoint[];
  /** The default deadline of an operation in milliseconds, including queueing and retries. Default: 10,000. */
  readonly timeoutMs?: number | undefined;
  /**
   * The user's token. A function is called for each attempt of an operation, and once more if a node refuses its
   * result. Endpoints other than loopback must then use `https://`. Default: none.
   */
  readonly token?: Token | undefined;
  /** The cluster's ID, as `norikv status` shows it. Default: that of the first cluster that the client reaches. */
  readonly clusterId?: string | undefined;
  /** Has no effect, because this client always connects on first use. The Node.js client needs it for that. */
  readonly lazy?: boolean | undefined;
  /** The most unsettled operations. Further ones fail with `RESOURCE_EXHAUSTED`. Default: 65,536. */
  readonly pendingOperationsMax?: number | undefined;
  /** The same limit for the bytes of their keys and values. Default: 64 MiB. */
  readonly pendingBytesMax?: number | undefined;
  /** Replaces the global `fetch`, for example to add headers that a proxy requires. */
  readonly fetch?: ((url: string, init: RequestInit) => Promise<Response>) | undefined;
}

/** Validated options with all defaults applied. */
export interface ResolvedOptions {
  /** URLs without a trailing slash. */
  readonly endpoints: readonly string[];
  readonly timeoutMs: number;
  /** How long operations are retried while no endpoint has ever responded. */
  readonly connectRetryMs: number;
  readonly clusterId: string | undefined;
  readonly pendingOperationsMax: number;
  readonly pendingBytesMax: number;
  readonly token: (() => Promise<string>) | undefined;
  /** Part of the options of every request. */
  readonly cacheOption: RequestInit;
  readonly fetch: (url: string, init: RequestInit) => Promise<Response>;
}

const TIMEOUT_DEFAULT_MS = 10_000;
const CONNECT_RETRY_DEFAULT_MS = 3_000;
export const PENDING_OPERATIONS_DEFAULT = 65_536;
export const PENDING_BYTES_DEFAULT = 64 * 1024 * 1024;
const EXAMPLE = 'http://127.0.0.1:7447';
const CONNECT = shape(
  `connect({ endpoints: '${EXAMPLE}' })`,
  'endpoints timeoutMs token clusterId pendingOperationsMax pendingBytesMax fetch lazy',
);

/** The URL of the current page or worker. Undefined in most other runtimes. */
export const pageUrl = (): URL | undefined => {
  const href = (globalThis as { location?: { href?: unknown } }).location?.href;
  return typeof href === 'string' && /^https?:/.test(href) ? new URL(href) : undefined;
};

const parseEndpoint = (text: string): string => {
  const address = addressOf(text);
  const page = pageUrl();
  let url: URL | undefined;
  try {
    if (address !== undefined) url = new URL(`http://${address}`);
    else if (/^https?:\/\//i.test(text) || (text.startsWith('/') && page !== undefined)) url = new URL(text, page);
  } catch {
    // Reported below.
  }
  if (url === undefined || `${url.username}${url.password}${url.search}${url.hash}` !== '') {
    throw invalidArgument(
      `endpoints: ${endpointText(text)} is not the URL of a node or a proxy; ` +
        `use one like ${EXAMPLE} or https://app.example/kv`,
    );
  }
  return url.origin + url.pathname.replace(/\/+$/, '');
};

/**
 * Server frameworks such as Next.js cache even POST requests unless they are marked `no-store`. Browsers never cache
 * them, and Chromium would repeat the CORS preflight for each. Cloudflare Workers throw for the option if their
 * compatibility date is before 2024-11-11.
 */
const cacheOption = (url: string): RequestInit => {
  if (pageUrl() !== undefined) return {};
  const init = { cache: 'no-store' } as RequestInit;
  try {
    void new Request(url, init);
    return init;
  } catch {
    return {};
  }
};

/** @throws NoriError `INVALID_ARGUMENT` naming the option */
export const resolveOptions = (options: NoriClientOptions): ResolvedOptions => {
  if (typeof options !== 'object' || options === null) {
    throw invalidArgument(`Options are missing; pass { endpoints: '${EXAMPLE}' }`);
  }
  checkCall(options, CONNECT);
  checkFlag('lazy', options.lazy);
  const { timeoutMs, fetch: send } = options;
  if (send !== undefined && typeof send !== 'function') throw invalidArgument('fetch must be a function');
  const endpoints = parseEndpointList(options.endpoints, parseEndpoint, EXAMPLE);
  const token = options.token === undefined ? undefined : tokenSource(options.token);
  const exposed = endpoints.find((url) => url.startsWith('http:') && !isLoopback(new URL(url).hostname));
  if (token !== undefined && exposed !== undefined) {
    throw invalidArgument(`A token is not sent to ${exposed} without TLS; use an https:// endpoint`);
  }
  const limit = (name: 'pendingOperationsMax' | 'pendingBytesMax', fallback: number): number =>
    checkInteger(name, options[name] ?? fallback, 1, Number.MAX_SAFE_INTEGER);
  return {
    endpoints,
    token,
    timeoutMs: timeoutMs === undefined ? TIMEOUT_DEFAULT_MS : checkTimeout(timeoutMs),
    connectRetryMs: timeoutMs ?? CONNECT_RETRY_DEFAULT_MS,
    clusterId: toClusterId(options.clusterId),
    pendingOperationsMax: limit('pendingOperationsMax', PENDING_OPERATIONS_DEFAULT),
    pendingBytesMax: limit('pendingBytesMax', PENDING_BYTES_DEFAULT),
    cacheOption: cacheOption(endpoints[0]!),
    // Look up the global on each call, because some applications replace it.
    fetch: send ?? ((url, init) => fetch(url, init)),
  };
};
