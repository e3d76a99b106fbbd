import { constants } from 'node:crypto';
import {
  checkServerIdentity,
  connect,
  createSecureContext,
  createServer,
  type SecureContext,
  type Server,
  type TLSSocket,
} from 'node:tls';
import { RaftError } from '../errors.js';
import type { NodeId } from '../multi/ports.js';
import type { PeerCertificates, ResolvedTlsOptions } from './options.js';
import type { PeerAddress } from './peer-address.js';
import { describeError, type Socket } from './sockets.js';
import { type TlsFailure, verificationProblem } from './tls-problem.js';
import { issuerOf, withTrustAnchors } from './trust-anchors.js';

/** Limits text from a certificate, so that a description fits in a refusal. */
const SHOWN_CHARACTERS_MAX = 80;

/** Receives the outcome of {@link PeerTls.accept}. */
export interface TlsAcceptor {
  /** The handshake is complete. The certificate has not been checked yet. */
  onSecure(socket: Socket, tls: PeerTls): void;
  onError(error: Error, socket: Socket): void;
}

/**
 * Mutual TLS 1.3 with one set of certificates. A reload creates another instance.
 *
 * The handshake itself accepts any certificate. Node.js would otherwise close the connection without an alert, and the
 * other side could not report the cause. So each side must call {@link PeerTls.verify} before it reads or writes
 * anything except a refusal.
 */
export class PeerTls {
  /** The trusted CAs, and the CA of this node's certificate. A handshake under others says nothing about these. */
  readonly trust: string;
  readonly options: ResolvedTlsOptions;
  readonly #secureContext: SecureContext;
  /** Never listens: it gets its connections from {@link PeerTls.accept}. */
  readonly #server: Server;

  /** @throws RaftError RAFT_INVALID_OPTION */
  constructor(options: ResolvedTlsOptions, handshakeTimeout: number, acceptor: TlsAcceptor) {
    this.options = options;
    const ca = pem(options.ca);
    // Node.js would trust the public CAs instead.
    if (ca === '') throw new RaftError('RAFT_INVALID_OPTION', 'tls.ca must not be empty.');
    this.trust = ca + issuerOf(pem(options.cert), ca);
    const common = {
      ca: withTrustAnchors(ca),
      cert: pem(options.cert),
      key: pem(options.key),
      minVersion: 'TLSv1.3',
      // A resumed session presents no certificate.
      secureOptions: constants.SSL_OP_NO_TICKET,
    } as const;
    try {
      this.#secureContext = createSecureContext(common);
      this.#server = createServer({ ...common, requestCert: true, rejectUnauthorized: false, handshakeTimeout });
    } catch (error) {
      const why = `tls.cert and tls.key cannot be used: ${describeError(error as Error)}.`;
      throw new RaftError('RAFT_INVALID_OPTION', why, 0, error);
    }
    this.#server.on('secureConnection', (socket) => acceptor.onSecure(closeOnError(socket), this));
    this.#server.on('tlsClientError', (error, socket) => acceptor.onError(error, socket));
  }

  connect({ host, port }: PeerAddress, onSecure: () => void): Socket {
    const unchecked = { rejectUnauthorized: false, checkServerIdentity: () => undefined };
    return closeOnError(connect({ host, port, secureContext: this.#secureContext, ...unchecked }, onSecure));
  }

  /** Runs the server's side of the handshake on an accepted connection. */
  accept(raw: Socket): void {
    this.#server.emit('connection', raw);
  }

  /** Checks that the other side has a valid certificate from a trusted CA. Undefined: it has. */
  verify(socket: Socket): TlsFailure | undefined {
    const { authorized, authorizationError } = socket as TLSSocket;
    const certificate = (socket as TLSSocket).getPeerCertificate();
    if (certificate?.raw === undefined) return { tlsProblem: 'untrusted', detail: 'there is no certificate' };
    if (authorized) return undefined;
    const code = String(authorizationError);
    const tlsProblem = verificationProblem(code);
    const { issuer, subject, valid_from, valid_to } = certificate;
    const fact =
      tlsProblem === 'expired' ? `valid from ${valid_from} to ${valid_to}` : `issued by ${shown(issuer?.CN)}`;
    return { tlsProblem, detail: `${code} for the certificate ${shown(subject?.CN)}, ${fact}` };
  }

  /** Checks that a verified certificate is that of `peer`. Undefined: it is, or names are not checked. */
  verifyName(socket: Socket, peer: NodeId): TlsFailure | undefined {
    const { checkNodeName, nameOf } = this.options;
    if (checkNodeName === false) return undefined;
    const nodeId = nameOf(peer);
    const certificate = (socket as TLSSocket).getPeerCertificate();
    if (checkNodeName !== 'exact') {
      const error = checkServerIdentity(nodeId, certificate);
      return error === undefined ? undefined : { tlsProblem: 'misnamed', detail: error.message };
    }
    // Node.js quotes a name that has special characters and escapes its commas, so no name can pass for two.
    const names = certificate.subjectaltname;
    if (names?.split(', ').includes(`DNS:${nodeId}`)) return undefined;
    const has = names === undefined ? 'none' : shown(names);
    return { tlsProblem: 'misnamed', detail: `the subject alternative name DNS:${nodeId} is needed; it has ${has}` };
  }
}

/** After the handshake, Node.js reports a damaged record but leaves the socket open. */
function closeOnError(socket: TLSSocket): TLSSocket {
  return socket.on('error', () => socket.destroy());
}

function shown(text: unknown): string {
  return JSON.stringify(String(text ?? '').slice(0, SHOWN_CHARACTERS_MAX));
}

function pem(text: PeerCertificates['ca']): string {
  return typeof text === 'string' ? text : new TextDecoder().decode(text);
}
