import { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';
import { resolve } from 'node:path';
import { type ConnectionOptions, checkServerIdentity, createSecureContext, type SecureContext } from 'node:tls';
import { optionsProblem } from 'nori-observe/option-names';
import { invalidArgument } from '../common/errors.js';
import { handshakeProblem } from '../common/tls-errors.js';
import { decodeText, followFile } from './credential-file.js';

/** How a client verifies the certificates of nodes. */
export interface TlsOptions {
  /** The trusted CA certificates as PEM. */
  readonly ca?: string | Uint8Array | undefined;
  /** The path of a PEM file with the trusted CA certificates. It is reread for each new connection. */
  readonly caFile?: string | undefined;
  /** The name that every node's certificate must cover. Default: the host that the client dials. */
  readonly serverName?: string | undefined;
}

const NAMES = new Set(['ca', 'caFile', 'serverName']);
const CONTEXT_OPTIONS = { minVersion: 'TLSv1.2' } as const;
const BEGIN = '-----BEGIN CERTIFICATE-----';
const END = '-----END CERTIFICATE-----';

/** Node.js ignores invalid PEM and would then trust nobody, so each certificate is parsed here first. */
const contextOf = (source: string, pem: string): SecureContext => {
  const blocks = pem.split(BEGIN).slice(1);
  if (blocks.length === 0) {
    const found = pem.includes('PRIVATE KEY-----') ? 'a private key, not a certificate' : 'no PEM certificate';
    throw invalidArgument(`${source} contains ${found}; use the contents of the cluster's ca.crt`);
  }
  const ca = blocks.map((block, at) => {
    const end = block.indexOf(END);
    try {
      return new X509Certificate(Buffer.from(block.slice(0, Math.max(0, end)), 'base64')).toString();
    } catch {
      const fault = end === -1 ? 'incomplete' : 'damaged';
      throw invalidArgument(`Certificate ${at + 1} in ${source} is ${fault}; copy the cluster's ca.crt again`);
    }
  });
  // An intermediate CA is trusted without its root, as in the other SDKs.
  return createSecureContext({ ca, allowPartialTrustChain: true, ...CONTEXT_OPTIONS });
};

/** @throws NoriError `INVALID_ARGUMENT` */
export const checkTlsOptions = (tls: TlsOptions): TlsOptions => {
  if (typeof tls !== 'object' || tls === null || ArrayBuffer.isView(tls)) {
    throw invalidArgument("tls must be true, false or an object like { caFile: 'certs/ca.crt' }");
  }
  const problem = optionsProblem('tls', tls, NAMES);
  if (problem !== undefined) throw invalidArgument(problem);
  const { ca, caFile, serverName } = tls;
  if (ca !== undefined && caFile !== undefined) throw invalidArgument('tls.ca and tls.caFile are mutually exclusive');
  if (ca !== undefined && typeof ca !== 'string' && !ArrayBuffer.isView(ca)) {
    throw invalidArgument('tls.ca must be PEM, as a string or a Uint8Array');
  }
  if (caFile !== undefined && (typeof caFile !== 'string' || caFile === '' || caFile.includes('-----BEGIN'))) {
    throw invalidArgument('tls.caFile must be a path; pass PEM as tls.ca');
  }
  if (serverName === undefined) return tls;
  if (typeof serverName === 'string' && (/^[\w.-]+$/.test(serverName) || isIP(serverName) !== 0)) return tls;
  throw invalidArgument('tls.serverName must be a host name or an IP address, without a port');
};

/** The CAs that a client trusts. All its connections share one TLS context, which is rebuilt when the file changes. */
export class Trust {
  readonly #context: () => SecureContext;
  readonly #serverName: string | undefined;
  /** Completes "The certificate was not issued by". */
  readonly #trusted: string;

  /** @throws NoriError `INVALID_ARGUMENT` */
  constructor({ ca, caFile, serverName }: TlsOptions) {
    this.#serverName = serverName;
    if (caFile !== undefined) {
      const path = resolve(caFile);
      const source = `CA file ${path}`;
      this.#context = followFile(source, path, (pem) => contextOf(source, pem));
      this.#trusted = `a CA in ${path}. Use the ca.crt of this cluster`;
    } else if (ca !== undefined) {
      const context = contextOf('tls.ca', typeof ca === 'string' ? ca : decodeText('tls.ca', ca));
      this.#context = () => context;
      this.#trusted = 'a CA in tls.ca. Use the ca.crt of this cluster';
    } else {
      const context = createSecureContext({ ...CONTEXT_OPTIONS });
      this.#context = () => context;
      this.#trusted = "a public CA. Set NORIKV_CERTS_DIR to the directory with the cluster's ca.crt";
    }
  }

  /** The options of a new connection to `host`, which has no brackets. */
  optionsFor(host: string): ConnectionOptions {
    const name = this.#serverName ?? host;
    return {
      secureContext: this.#context(),
      rejectUnauthorized: true,
      // SNI must not be an IP address (RFC 6066, section 3).
      ...(isIP(name) === 0 ? { servername: name } : {}),
      checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
    };
  }

  /** The cause and fix of a failed handshake. Undefined for any other error. */
  explain(error: unknown): string | undefined {
    return handshakeProblem(error, this.#trusted);
  }
}
