import type { TxnMessage } from '../../domain/kv/txn-message.js';
import type { TxnRequest } from '../../ports/kv.js';

/** The same request with another transaction, by default its own without the view. The caller may still cancel it. */
export class PlainTxn implements TxnRequest<TxnMessage> {
  readonly txn: TxnMessage;
  readonly identity: TxnRequest['identity'];
  readonly deadlineMs: number;
  readonly trace: TxnRequest['trace'];
  readonly holder: TxnRequest['holder'];
  readonly user: string | undefined;
  followsRedirects: boolean;
  home: TxnRequest['home'];
  onCancel: (() => void) | undefined;
  readonly #request: TxnRequest;

  constructor(request: TxnRequest, txn?: TxnMessage) {
    const { checks, reads, writes, consistency } = request.txn;
    this.txn = txn ?? { checks, reads, writes, consistency };
    this.identity = request.identity;
    this.deadlineMs = request.deadlineMs;
    this.trace = request.trace;
    this.holder = request.holder;
    this.user = request.user;
    this.followsRedirects = request.followsRedirects === true;
    this.home = request.home;
    this.#request = request;
    request.onCancel = () => this.onCancel?.();
  }

  onQueued(): void {
    this.#request.onQueued?.();
  }

  get cancelled(): boolean {
    return this.#request.cancelled;
  }
}
