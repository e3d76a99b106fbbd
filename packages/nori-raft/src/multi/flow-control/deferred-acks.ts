import type { Message } from '../../types.js';
import type { Backlog } from './backlog.js';

export interface AckSender {
  send(message: Message): void;
}

/**
 * Delays append acknowledgements while this node has a large backlog. Leaders send more only when acknowledged, so a
 * lagging node receives no more than it can accept. Otherwise it would drop appends, and its leaders would have to read
 * and send them again.
 */
export class DeferredAcks {
  readonly #backlog: Backlog;
  /** The latest acknowledgement of each group, which subsumes the earlier ones. */
  readonly #held = new Map<AckSender, Message>();

  constructor(backlog: Backlog) {
    this.#backlog = backlog;
  }

  /**
   * Defers a message if it is an acknowledgement and the backlog is large.
   * @returns false if it must be sent now
   */
  take(group: AckSender, message: Message): boolean {
    if (message.type !== 'append-response' || message.reject || !this.#backlog.isFilling) return false;
    this.#held.set(group, message);
    return true;
  }

  /** Called on each tick. Sends the deferred acknowledgements once the backlog has shrunk. */
  tick(): void {
    if (this.#held.size === 0 || this.#backlog.isFilling) return;
    for (const [group, message] of this.#held) group.send(message);
    this.#held.clear();
  }

  /** Forgets a removed group. */
  drop(group: AckSender): void {
    this.#held.delete(group);
  }
}
