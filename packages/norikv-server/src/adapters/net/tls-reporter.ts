// The metrics and log lines of the TLS front end.
import type { Socket } from 'node:net';
import type { Clock } from 'nori-io';
import type { Counter, Gauge, Meter } from 'nori-observe';
import type { Logger } from '../../ports/logger.js';
import { type Connection, isTls } from './is-tls.js';

/** The client port or the HTTP port, as in `--rpc-addr` and `--http-addr`. */
export type PortName = 'rpc' | 'http';

/** Anyone can cause these lines, so each kind is logged at most this often. The metrics count every case. */
const LOG_INTERVAL_MS = 60_000;

/** Each way in which a handshake can fail, with its explanation for the log. */
const FAILURES = {
  certificate: "the client rejected this node's certificate. Give it the current ca.crt, and check the host name",
  closed: "the client closed the connection, as some do if they reject this node's certificate",
  protocol: 'the client sent invalid data, or lacks TLS 1.2 with ECDHE, or offered no HTTP version of this port',
  timeout: 'it did not finish in time',
} as const;

type Failure = keyof typeof FAILURES;

const failureOf = (error: NodeJS.ErrnoException): Failure => {
  if (/ALERT_(UNKNOWN_CA|.*CERTIFICATE)/.test(error.code ?? '')) return 'certificate';
  return error.code === 'ECONNRESET' || error.code === 'EPIPE' ? 'closed' : 'protocol';
};

interface PortMetrics {
  readonly handshakes: Readonly<Record<string, Counter>>;
  readonly plaintextTotal: Counter;
  readonly plaintextOpen: Gauge;
}

const portMetrics = (meter: Meter, port: PortName): PortMetrics => {
  const help = 'TLS handshakes with clients: ok, certificate (the client rejected it), closed, protocol or timeout.';
  const handshakes = ['ok', ...Object.keys(FAILURES)].map(
    (result) => [result, meter.counter('norikv_tls_handshakes_total', { port, result }, { help })] as const,
  );
  const plaintext = 'plaintext client connections on a node with TLS, excluding probes.';
  return {
    handshakes: Object.fromEntries(handshakes),
    plaintextTotal: meter.counter('norikv_plaintext_connections_total', { port }, { help: `All ${plaintext}` }),
    plaintextOpen: meter.gauge('norikv_plaintext_open_connections', { port }, { help: `Open ${plaintext}` }),
  };
};

export class TlsReporter {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #metrics: Readonly<Record<PortName, PortMetrics>>;
  readonly #counted = new WeakSet<Connection>();
  readonly #loggedMs = new Map<Failure | 'plaintext', number>();

  constructor({ clock, meter, logger }: { readonly clock: Clock; readonly meter: Meter; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
    this.#metrics = { rpc: portMetrics(meter, 'rpc'), http: portMetrics(meter, 'http') };
  }

  handshakeSucceeded(port: PortName): void {
    this.#metrics[port].handshakes.ok!.inc();
  }

  handshakeFailed(port: PortName, client: string | undefined, cause: NodeJS.ErrnoException | Failure): void {
    const [failure, code] = typeof cause === 'string' ? [cause] : [failureOf(cause), cause.code];
    this.#metrics[port].handshakes[failure]!.inc();
    if (this.#isDue(failure)) this.#logger.warn({ port, client, code }, `A TLS handshake failed: ${FAILURES[failure]}`);
  }

  countPlaintext(port: PortName, connection: Connection): void {
    if (isTls(connection) || connection.destroyed || this.#counted.has(connection)) return;
    this.#counted.add(connection);
    const { plaintextTotal, plaintextOpen } = this.#metrics[port];
    plaintextTotal.inc();
    plaintextOpen.add(1);
    connection.once('close', () => plaintextOpen.add(-1));
    if (!this.#isDue('plaintext')) return;
    const { remoteAddress: client } = ('socket' in connection ? connection.socket : connection) as Socket;
    this.#logger.info({ port, client }, 'A client connected without TLS');
  }

  #isDue(kind: Failure | 'plaintext'): boolean {
    const nowMs = this.#clock.monotonic();
    if (nowMs - (this.#loggedMs.get(kind) ?? Number.NEGATIVE_INFINITY) < LOG_INTERVAL_MS) return false;
    this.#loggedMs.set(kind, nowMs);
    return true;
  }
}
