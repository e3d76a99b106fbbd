import type { Clock } from 'nori-io';
import type { TxnResult } from '../../domain/kv/txn.js';
import { NodeError } from '../../domain/node-error.js';
import type { KvOperations, TxnRequest } from '../../ports/kv.js';
import { shuttingDown } from '../locks/lock-service.js';

/** By then the poll has ended anyway. */
const WITHDRAW_TIMEOUT_MS = 2_000;

/** The long polls of lock waiters that this node has forwarded. The leader cannot see their connections. */
export class ForwardedPolls {
  readonly #forwarder: Pick<KvOperations, 'txn'>;
  readonly #clock: Clock;
  readonly #open = new Set<(error: NodeError) => void>();
  #isClosed = false;

  constructor(forwarder: Pick<KvOperations, 'txn'>, clock: Clock) {
    this.#forwarder = forwarder;
    this.#clock = clock;
  }

  async run(request: TxnRequest, forward: () => Promise<TxnResult>): Promise<TxnResult> {
    if (this.#isClosed) throw shuttingDown();
    const { promise: result, resolve, reject: end } = Promise.withResolvers<TxnResult>();
    forward().then(resolve, end);
    this.#open.add(end);
    request.onCancel = () => this.#withdraw(request);
    try {
      return await result;
    } finally {
      this.#open.delete(end);
      request.onCancel = undefined;
    }
  }

  /** Ends the polls, which would delay a shutdown. Their waiters keep their places, and retry through another node. */
  close(): void {
    this.#isClosed = true;
    const message = 'The node is shutting down. The claim may or may not be applied. Retry it with the same identity.';
    for (const end of this.#open) end(new NodeError('COMMIT_TIMEOUT', message));
  }

  #withdraw({ txn }: TxnRequest): void {
    const leave = { ...txn, lock: { ...txn.lock!, leave: true, mayReturn: true } };
    const deadlineMs = this.#clock.monotonic() + WITHDRAW_TIMEOUT_MS;
    this.#forwarder.txn({ txn: leave, identity: undefined, deadlineMs, cancelled: false }).catch(() => {});
  }
}
