// Parses the timeout headers of gRPC and Connect.

/** Longest timeout that timers can hold, 24 days. */
const TIMEOUT_MS_MAX = 2 ** 31 - 1;

const UNITS_MS: Readonly<Record<string, number>> = { H: 3_600_000, M: 60_000, S: 1_000, m: 1, u: 1e-3, n: 1e-6 };

/** Parses `grpc-timeout`. Returns undefined if it is absent, invalid or too long for a timer. */
export const grpcTimeoutMs = (header: string | null | undefined): number | undefined => {
  const [, count, unit = ''] = /^(\d{1,8})([HMSmun])$/.exec(header ?? '') ?? [];
  const timeoutMs = Number(count) * UNITS_MS[unit]!;
  return timeoutMs <= TIMEOUT_MS_MAX ? timeoutMs : undefined;
};

/** Removes timeout headers that are too long for a timer. The caller enforces those itself. */
export const dropExcessiveTimeout = (header: Headers): void => {
  const grpc = header.get('grpc-timeout');
  if (grpc !== null && /^\d{1,8}[HMS]$/.test(grpc) && grpcTimeoutMs(grpc) === undefined) header.delete('grpc-timeout');
  const connect = header.get('connect-timeout-ms') ?? '';
  if (/^\d{10}$/.test(connect) && Number(connect) > TIMEOUT_MS_MAX) header.delete('connect-timeout-ms');
};
