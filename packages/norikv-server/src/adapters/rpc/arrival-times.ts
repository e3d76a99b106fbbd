/** What an SDK has encoded and cannot send while the window is full. Its timeouts are running already. */
const CLIENT_BUFFER_BYTES = 1024 * 1024;
/** A stream that buffers less cannot have stopped its client. */
const BLOCKING_BYTES_MIN = 32 * 1024;

/**
 * Remembers when the bytes in a paused stream's buffer arrived. A frame states its timeouts, not its deadlines, so an
 * operation that has waited there would otherwise seem to have more time than its caller.
 */
export class ArrivalTimes {
  /** The bytes up to each offset had been sent by that time. */
  readonly #marks: { readonly offset: number; readonly atMs: number }[] = [];
  #offset = 0;

  /** Call when the stream pauses. */
  mark(bufferedBytes: number, nowMs: number): void {
    const offset = this.#offset + bufferedBytes + (bufferedBytes < BLOCKING_BYTES_MIN ? 0 : CLIENT_BUFFER_BYTES);
    if (offset > (this.#marks.at(-1)?.offset ?? 0)) this.#marks.push({ offset, atMs: nowMs });
  }

  /** Call for each message. @returns when it arrived, or undefined if it has not waited */
  next(messageBytes: number): number | undefined {
    const marks = this.#marks;
    while (marks.length > 0 && marks[0]!.offset <= this.#offset) marks.shift();
    this.#offset += messageBytes;
    return marks[0]?.atMs;
  }

  /** Call when the stream has caught up with its client. */
  clear(): void {
    if (this.#marks.length > 0) this.#marks.length = 0;
  }
}
