export type LogSeverity = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'fatal';

export interface LogRecord {
  /** Milliseconds since the epoch. */
  readonly atMs: number;
  readonly severity: LogSeverity;
  /** The message. */
  readonly body: string;
  readonly attributes?: Readonly<Record<string, string | number | boolean>>;
  /** 32 hex digits, if the record belongs to a trace. */
  readonly traceId?: string | undefined;
  /** 16 hex digits. */
  readonly spanId?: string | undefined;
}
