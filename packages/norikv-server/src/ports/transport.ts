// The lifecycle of the node's listeners.

/** Where a transport listens; `host` has no brackets. */
export interface ListenAddress {
  readonly host: string;
  /** In a request to listen, 0 selects a free port. In a result, it is the bound port. */
  readonly port: number;
}

/** A listener. The lifecycle is `listen`, `drain`, `close`; `close` may be called at any time. */
export interface Transport {
  /**
   * Starts to accept connections and returns the address in use.
   *
   * @throws ListenError
   */
  listen(): Promise<ListenAddress>;
  /**
   * Stops accepting requests, directs clients to other nodes, and lets requests in flight finish. Resolves when every
   * connection has ended. Connections that remain after `timeoutMs` are destroyed.
   */
  drain(timeoutMs: number): Promise<void>;
  /** Destroys every connection and frees the port. Idempotent. */
  close(): Promise<void>;
}

/** Why a transport could not listen. */
export type ListenErrorCode = 'SERVER_PORT_IN_USE' | 'SERVER_ADDRESS_NOT_ALLOWED' | 'SERVER_LISTEN_FAILED';

/** A transport could not listen. The message names the address and the flag that sets it. */
export class ListenError extends Error {
  override readonly name = 'ListenError';

  constructor(
    readonly code: ListenErrorCode,
    message: string,
    options?: ErrorOptions,
  ) {
    super(message, options);
  }
}
