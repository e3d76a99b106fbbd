import type { Message } from '../types.js';

/**
 * A lossless, ordered, in-process transport for `RaftCore`, for examples and tests. Messages are queued until
 * {@link MemoryTransport.deliver} is called.
 */
export class MemoryTransport {
  readonly #receivers = new Map<number, (message: Message) => void>();
  #queue: Message[] = [];

  /** Delivers messages for replica `id` to `receive`. */
  listen(id: number, receive: (message: Message) => void): void {
    this.#receivers.set(id, receive);
  }

  /** Drops messages for replica `id` from now on. */
  disconnect(id: number): void {
    this.#receivers.delete(id);
  }

  send(message: Message): void {
    this.#queue.push(message);
  }

  /**
   * Delivers the queued messages.
   * @returns their number, including dropped ones
   */
  deliver(): number {
    const messages = this.#queue;
    this.#queue = [];
    for (const message of messages) this.#receivers.get(message.to)?.(message);
    return messages.length;
  }
}
