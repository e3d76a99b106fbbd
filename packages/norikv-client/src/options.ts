import { connect } from 'node:net';
import { type Meter, noopMeter } from 'nori-observe';
import { type ClientClock, systemClock, systemRandom } from './clock.js';
import { activeTraceparent } from './common/active-span.js';
import { checkFlag, checkInteger, TIMEOUT_MAX_MS, toClusterId } from './common/checks.js';
import { invalidArgument } from './common/errors.js';
import { NUMBERS } from './connect-options.js';
import { type CredentialOptions, Credentials } from './credentials/credentials.js';
import type { LocalNode } from './local/local-node.js';

/** Options of `NoriClient.connect`. */
export interface NoriClientOptions extends CredentialOptions {
  /**
   * The default deadline of an operation in milliseconds, including queueing and retries. Default: 10,000. If set,
   * `connect` also waits this long for nodes that are starting; otherwise it waits `connectTimeoutMs`.
   */
  readonly timeoutMs?: number | undefined;
  /** The timeout of one connection attempt in milliseconds, including the `token` function. Default: 3,000. */
  readonly connectTimeoutMs?: number | undefined;
  /**
   * How long `connect` retries endpoints that have failed three times, in milliseconds and at most `timeoutMs`.
   * Default: `timeoutMs` if that is set, and otherwise `connectTimeoutMs`.
   */
  readonly connectRetryMs?: number | undefined;
  /**
   * `connect` only checks the options, so it needs no running node. The first operation connects. Until a node has
   * responded, each operation waits for one, and fails with `UNAVAILABLE` at its deadline. Default: false.
   */
  readonly lazy?: boolean | undefined;
  /**
   * The required cluster ID, as 32 hex digits. A cluster that `norikv restore --replace` made from it is accepted too.
   * Default: the cluster that the endpoints belong to.
   */
  readonly clusterId?: string | undefined;
  /**
   * The limit on unsettled operations. Further ones fail with `RESOURCE_EXHAUSTED`. Each key of `getMany` and each
   * operation of a non-atomic batch counts. Default: 65,536.
   */
  readonly pendingOperationsMax?: number | undefined;
  /** The limit on key and value bytes of unsettled operations, enforced in the same way. Default: 64 MiB. */
  readonly pendingBytesMax?: number | undefined;
  /** The limit on bytes in flight to one node. Further operations are queued. Default: 16 MiB. */
  readonly inFlightBytesMax?: number | undefined;
  /** Milliseconds without incoming traffic after which a connection is pinged. Default: 5,000. */
  readonly pingIntervalMs?: number | undefined;
  /** Milliseconds to wait for a ping reply before the connection is considered dead. Default: 3,000. */
  readonly pingTimeoutMs?: number | undefined;
  /** Whether a busy client may move its requests to a second, faster connection to the node. Default: true. */
  readonly pipelineUpgrade?: boolean | undefined;
  /** The initial reconnect backoff. It doubles with each failure, and jitter removes up to half. Default: 50. */
  readonly reconnectDelayMinMs?: number | undefined;
  /** The maximum reconnect backoff. Default: 1,000. */
  readonly reconnectDelayMaxMs?: number | undefined;
  /**
   * The size of the retry token bucket. Ten successes refill one token. While it is empty, each retry waits at least a
   * second, or for a new leader. Default: 1,000.
   */
  readonly retryBudget?: number | undefined;
  /** Receives operation counts, retries and latencies. Default: none. */
  readonly meter?: Meter | undefined;
  /**
   * Returns the caller's W3C `traceparent`, or undefined outside a trace. It is called for each operation, scan and
   * update, and the nodes' spans for that call join the trace. Default: the active span of `@opentelemetry/api`.
   */
  readonly traceparent?: (() => string | undefined) | undefined;
  /** The source of all deadlines, backoffs and timers, for tests in virtual time. Default: real time. */
  readonly clock?: ClientClock | undefined;
  /** Returns numbers in [0, 1) for jitter and the choice of nodes, but not for IDs. Default: `Math.random`. */
  readonly random?: (() => number) | undefined;
}

/** Validated options with all defaults applied. */
export type ResolvedOptions = Readonly<
  {
    [K in keyof Omit<NoriClientOptions, keyof CredentialOptions | 'clusterId' | 'traceparent'>]-?: NonNullable<
      NoriClientOptions[K]
    >;
  } & {
    endpoints: readonly string[];
    credentials: Credentials;
    clusterId: string | undefined;
    /** Returns an empty string outside a trace. */
    traceparent: () => string;
    /** Opens a plaintext socket. Simulations replace it. */
    dial: typeof connect;
    /** How long a healthy node may now hold all pending operations. Default: 0. */
    expectedSilenceMs?: () => number;
    /** The node is in this process, and no socket is opened. */
    local?: LocalNode;
    /** The dispatcher is that of the locks. Default: false. */
    renewsLocks?: boolean;
  }
>;

export const DEFAULT_CONNECT_TIMEOUT_MS: number = NUMBERS.connectTimeoutMs[0];

export const DEFAULT_LIMITS = {
  pendingOperationsMax: NUMBERS.pendingOperationsMax[0],
  pendingBytesMax: NUMBERS.pendingBytesMax[0],
  inFlightBytesMax: NUMBERS.inFlightBytesMax[0],
  retryBudget: NUMBERS.retryBudget[0],
} as const;

const CLOCK_METHODS = ['now', 'monotonic', 'setTimer', 'nextTurn'] as const;

const textOrEmpty = (value: unknown): string => (typeof value === 'string' ? value : '');

/** @throws NoriError `INVALID_ARGUMENT` naming the option */
export const resolveOptions = (options: NoriClientOptions): ResolvedOptions => {
  if (typeof options !== 'object' || options === null) {
    throw invalidArgument("Options are missing; pass { endpoints: 'host:port' }");
  }
  const { clusterId, meter, traceparent, clock = systemClock, random = systemRandom } = options;
  const credentials = new Credentials(options);
  if (meter !== undefined && typeof meter?.counter !== 'function') throw invalidArgument('meter must be a Meter');
  if (traceparent !== undefined && typeof traceparent !== 'function')
    throw invalidArgument('traceparent must be a function');
  if (CLOCK_METHODS.some((name) => typeof clock?.[name] !== 'function')) {
    throw invalidArgument(`clock must have the methods ${CLOCK_METHODS.join(', ')}`);
  }
  if (typeof random !== 'function') throw invalidArgument('random must be a function');
  const numbers = Object.fromEntries(
    Object.entries(NUMBERS).map(([name, [fallback, min, max]]) => [
      name,
      checkInteger(name, options[name as keyof typeof NUMBERS] ?? fallback, min, max),
    ]),
  ) as Record<keyof typeof NUMBERS, number>;
  if (numbers.reconnectDelayMaxMs < numbers.reconnectDelayMinMs) {
    throw invalidArgument('reconnectDelayMaxMs must not be below reconnectDelayMinMs');
  }
  const connectRetryMs = options.connectRetryMs ?? options.timeoutMs ?? numbers.connectTimeoutMs;
  return Object.freeze({
    ...numbers,
    endpoints: credentials.endpoints,
    credentials,
    connectRetryMs: checkInteger('connectRetryMs', connectRetryMs, 0, TIMEOUT_MAX_MS),
    lazy: checkFlag('lazy', options.lazy),
    pipelineUpgrade: checkFlag('pipelineUpgrade', options.pipelineUpgrade ?? true),
    clusterId: toClusterId(clusterId),
    traceparent: traceparent === undefined ? activeTraceparent : () => textOrEmpty(traceparent()),
    meter: meter ?? noopMeter,
    clock,
    random,
    dial: connect,
  });
};
