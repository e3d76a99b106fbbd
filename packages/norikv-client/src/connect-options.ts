// The names of the options of `connect`, and the ranges of its numbers. `Credentials` takes the same object.
import { shape } from './common/call-options.js';
import { TIMEOUT_MAX_MS } from './common/checks.js';

const COUNT_MAX = 2 ** 40;

/** The default, minimum and maximum of each numeric option. */
export const NUMBERS = {
  timeoutMs: [10_000, 1, TIMEOUT_MAX_MS],
  connectTimeoutMs: [3_000, 1, TIMEOUT_MAX_MS],
  pendingOperationsMax: [65_536, 1, COUNT_MAX],
  pendingBytesMax: [64 * 1024 * 1024, 1, COUNT_MAX],
  inFlightBytesMax: [16 * 1024 * 1024, 1, COUNT_MAX],
  pingIntervalMs: [5_000, 1, TIMEOUT_MAX_MS],
  pingTimeoutMs: [3_000, 1, TIMEOUT_MAX_MS],
  reconnectDelayMinMs: [50, 1, TIMEOUT_MAX_MS],
  reconnectDelayMaxMs: [1_000, 1, TIMEOUT_MAX_MS],
  retryBudget: [1_000, 0, COUNT_MAX],
} as const;

export const CONNECT = shape(
  "connect({ endpoints: 'host:port' })",
  'endpoints tls token tokenFile clusterId meter traceparent clock random lazy connectRetryMs pipelineUpgrade ' +
    Object.keys(NUMBERS).join(' '),
);
