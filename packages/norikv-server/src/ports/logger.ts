// The subset of pino's interface that the node uses.

/** Logs at one level. Key and value bytes must never be logged at `info` or above. */
export type LogMethod = (fields: Readonly<Record<string, unknown>>, message: string) => void;

/** The node's log destination. A pino logger satisfies this interface. */
export interface Logger {
  readonly debug: LogMethod;
  readonly info: LogMethod;
  readonly warn: LogMethod;
  readonly error: LogMethod;
}

const ignore: LogMethod = () => {};

/** Discards all messages. */
export const silentLogger: Logger = Object.freeze({ debug: ignore, info: ignore, warn: ignore, error: ignore });
