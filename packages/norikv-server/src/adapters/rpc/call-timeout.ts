// Parses the timeout headers of gRPC and Connect, and enforces them while a request arrives.
import type { Clock } from 'nori-io';
import { NodeError } from '../../domain/node-error.js';
import { toConnectError } from './connect-errors.js';

/** Longest timeout that timers can hold, 24 days. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

const GRPC_TIMEOUT = /^\d{1,8}[HMSmun]$/;
const UNITS_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };

/** Parses `grpc-timeout`. Returns undefined if it is absent, invalid or too long for a timer. */
export const grpcTimeoutMs = (header: string | null | undefined): number | undefined => {
  if (!header || !GRPC_TIMEOUT.test(header)) return undefined;
  const timeoutMs = Number.parseInt(header, 10) * UNITS_MS[header.at(-1)!]!;
  return timeoutMs <= TIMEOUT_MS_MAX ? timeoutMs : undefined;
};

/** Returns the error for a `grpc-timeout` that is present and invalid. */
export const grpcTimeoutError = (header: string | undefined): NodeError | undefined =>
  header === undefined || GRPC_TIMEOUT.test(header)
    ? undefined
    : new NodeError('INVALID_ARGUMENT', 'grpc-timeout must be 1 to 8 digits and a unit (H, M, S, m, u or n), as in 5S');

export const incompleteRequest = (): NodeError =>
  new NodeError('DEADLINE_EXCEEDED', 'The deadline passed before the request was complete. It was not executed');

/** Removes timeout headers that are too long for a timer. The caller enforces those itself. */
export const dropExcessiveTimeout = (header: Headers): void => {
  const grpc = header.get('grpc-timeout');
  if (grpc !== null && /^\d{1,8}[HMS]$/.test(grpc) && grpcTimeoutMs(grpc) === undefined) header.delete('grpc-timeout');
  const connect = header.get('connect-timeout-ms') ?? '';
  if (/^\d{10}$/.test(connect) && Number(connect) > TIMEOUT_MS_MAX) header.delete('connect-timeout-ms');
};

/** The timeout of a gRPC, gRPC-web or Connect call. Undefined if it is absent, invalid or too long for a timer. */
export const callTimeoutMs = (header: Headers): number | undefined => {
  const connectMs = Number(header.get('connect-timeout-ms') ?? Number.NaN);
  return connectMs > 0 && connectMs <= TIMEOUT_MS_MAX ? connectMs : grpcTimeoutMs(header.get('grpc-timeout'));
};

/** Fails a request body that is incomplete after `timeoutMs`. Connect itself would keep waiting for it. */
export async function* withinTimeout(
  body: AsyncIterable<Uint8Array>,
  timeoutMs: number,
  clock: Clock,
): AsyncGenerator<Uint8Array> {
  const source = body[Symbol.asyncIterator]();
  let isLate = false;
  let wake = (_next: undefined): void => {};
  const timer = clock.setTimer(
    timeoutMs,
    () => {
      isLate = true;
      wake(undefined);
    },
    { unref: true },
  );
  try {
    while (!isLate) {
      const next = await new Promise<IteratorResult<Uint8Array> | undefined>((resolve, reject) => {
        wake = resolve;
        source.next().then(resolve, reject);
      });
      if (next?.done === true) return;
      if (next !== undefined) yield next.value;
    }
    throw toConnectError(incompleteRequest());
  } finally {
    timer.cancel();
  }
}
