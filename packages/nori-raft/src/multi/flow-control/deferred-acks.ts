// Acknowledgements that wait while this node has much to apply. A leader sends on when it is answered, and what a follower has no room for
// is read and sent once more: so a node that has fallen behind is sent what it can take, and its leaders keep their disks for others.
import type { Message } from '../../types.js';
import type { Backlog } from './backlog.js';

/** Whose they are. */
export interface AckSender {
  send(message: Message): void;
}

export class DeferredAcks {
  readonly #backlog: Backlog;
  /** The newest of each group: it stands for those before it. */
  readonly #held = new Map<AckSender, Message>();

  constructor(backlog: Backlog) {
    this.#backlog = backlog;
  }

  /** Keeps an answer, if it can wait and should. @returns false: it is to be sent now */
  take(group: AckSender, message: Message): boolean {
    if (message.type !== 'append-response' || message.reject || !this.#backlog.isFilling) return false;
    this.#held.set(group, message);
    return true;
  }

  /** To be called at each tick: sends what was kept, once there is room. */
  tick(): void {
    if (this.#held.size === 0 || this.#backlog.isFilling) return;
    for (const [group, message] of this.#held) group.send(message);
    this.#held.clear();
  }

  /** The group is not here any more. */
  drop(group: AckSender): void {
    this.#held.delete(group);
  }
}
