import type { Txn } from '../../domain/kv/txn.js';
import type { TxnRequest } from '../../ports/kv.js';

/** The same request without its view, which the caller may still cancel. */
export class PlainTxn implements TxnRequest {
  readonly txn: Txn;
  readonly identity: TxnRequest['identity'];
  readonly deadlineMs: number;
  readonly trace: TxnRequest['trace'];
  readonly holder: TxnRequest['holder'];
  followsRedirects: boolean;
  onCancel: (() => void) | undefined;
  readonly #request: TxnRequest;

  constructor(request: TxnRequest) {
    const { checks, reads, writes, consistency } = request.txn;
    this.txn = { checks, reads, writes, consistency };
    this.identity = request.identity;
    this.deadlineMs = request.deadlineMs;
    this.trace = request.trace;
    this.holder = request.holder;
    this.followsRedirects = request.followsRedirects === true;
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
