import type { RefusalDetails, RefusalReason } from './peer-events.js';
import type { PeerTls, TlsAcceptor } from './peer-tls.js';
import { addressOf, describeError, type Socket } from './sockets.js';
import { encodeTlsRefusal, TLS_FIRST_BYTE, type TlsFailure } from './tls-problem.js';
import type { TransportContext } from './transport-context.js';

/**
 * Admits the accepted connections of a transport that has TLS.
 *
 * 1. The first byte tells TLS from plaintext. Plaintext passes, unless the mode is `require`.
 * 2. TLS passes once its handshake is complete and the certificate is from a trusted CA.
 *
 * Each step may take `connectTimeoutMs`. A refused connection is told the reason, and nothing it sends is parsed.
 */
export class TlsGate implements TlsAcceptor {
  readonly #context: TransportContext;
  readonly #onAdmitted: (socket: Socket, tls: PeerTls | undefined) => void;

  /** @param onAdmitted gets the certificates that verified the socket, or undefined for plaintext */
  constructor(context: TransportContext, onAdmitted: (socket: Socket, tls: PeerTls | undefined) => void) {
    this.#context = context;
    this.#onAdmitted = onAdmitted;
  }

  admit(raw: Socket): void {
    const { clock, connectTimeoutMs } = this.#context.options;
    const timer = clock.setTimer(connectTimeoutMs, () => {
      this.#report(raw, 'timeout', { detail: `handshake timed out after ${connectTimeoutMs} ms` });
      raw.destroy();
    });
    raw.once('close', () => timer.cancel());
    raw.once('data', (chunk: Uint8Array) => {
      timer.cancel();
      raw.pause().unshift(chunk);
      const tls = this.#context.tls!;
      if (chunk[0] === TLS_FIRST_BYTE) tls.accept(raw);
      else if (tls.options.mode === 'require')
        this.#refuse(raw, { tlsProblem: 'plaintext', detail: 'TLS is required' });
      else this.#onAdmitted(raw.resume(), undefined);
    });
  }

  onSecure(socket: Socket, tls: PeerTls): void {
    const failure = tls.verify(socket);
    if (failure === undefined) this.#onAdmitted(socket, tls);
    else this.#refuse(socket, failure);
  }

  onError(error: NodeJS.ErrnoException, socket: Socket): void {
    const detail = describeError(error);
    this.#report(socket, 'tls', error.code?.startsWith('ERR_SSL_') ? { tlsProblem: 'invalid', detail } : { detail });
    socket.destroy();
  }

  #refuse(socket: Socket, failure: TlsFailure): void {
    this.#report(socket, 'tls', failure);
    // Unread input would turn the close into a reset, which can discard the refusal.
    socket.resume().end(encodeTlsRefusal(failure));
    this.#context.destroyLater(socket);
  }

  #report(socket: Socket, reason: RefusalReason, why: RefusalDetails): void {
    const address = addressOf(socket);
    this.#context.emit({ type: 'refused', by: 'us', direction: 'in', peer: undefined, reason, address, ...why });
  }
}
