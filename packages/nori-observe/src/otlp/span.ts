/** A finished span. */
export interface Span {
  readonly traceId: string;
  readonly spanId: string;
  /** Absent for a root span. */
  readonly parentSpanId?: string | undefined;
  readonly name: string;
  /** `server` for an incoming request, `client` for an outgoing one. */
  readonly kind: 'internal' | 'server' | 'client';
  /** Milliseconds since the epoch. */
  readonly startMs: number;
  readonly endMs: number;
  readonly attributes?: Readonly<Record<string, string | number>>;
  /** The error message, if the operation failed. */
  readonly error?: string | undefined;
}
