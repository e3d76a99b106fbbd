/** Stable codes of {@link ObserveError}. */
export type ObserveErrorCode =
  /** A metric name is not `[a-zA-Z_:][a-zA-Z0-9_:]*`. */
  | 'OBSERVE_INVALID_NAME'
  /**
   * A label name is not `[a-zA-Z_][a-zA-Z0-9_]*`, begins with `__` or is `le` on a histogram, or a label value is not a
   * string.
   */
  | 'OBSERVE_INVALID_LABEL'
  /** Histogram bounds are empty, not finite or not strictly ascending. */
  | 'OBSERVE_INVALID_BUCKETS'
  /** `help` is not a string, or a callback is not a function. */
  | 'OBSERVE_INVALID_OPTION'
  /** The name is taken by a metric of another type. */
  | 'OBSERVE_TYPE_CONFLICT'
  /** The value of a gauge or histogram is not of type `number`. */
  | 'OBSERVE_INVALID_VALUE'
  /** A counter increment is negative or not a number. */
  | 'OBSERVE_NEGATIVE_INCREMENT';

/** An error from nori-observe. It always indicates a bug in the caller. */
export class ObserveError extends Error {
  readonly code: ObserveErrorCode;

  constructor(code: ObserveErrorCode, message: string) {
    super(message);
    this.name = 'ObserveError';
    this.code = code;
  }
}
