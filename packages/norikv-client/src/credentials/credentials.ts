import { join, resolve } from 'node:path';
import type { ConnectionOptions } from 'node:tls';
import { type Endpoint, hostOf, isLoopback } from '../common/address.js';
import { checkCall } from '../common/call-options.js';
import { invalidArgument, NoriError } from '../common/errors.js';
import { checkToken, type Token, tokenSource } from '../common/token.js';
import { CONNECT } from '../connect-options.js';
import { parseEndpoints } from '../endpoints.js';
import { followFile } from './credential-file.js';
import { checkTlsOptions, type TlsOptions, Trust } from './trust.js';

/** The options that say where a client connects, and how securely. */
export interface CredentialOptions {
  /**
   * Seed nodes as `host:port`, `host` (port 7447) or URL, in an array or a comma-separated string. The client discovers
   * the other nodes from them, and tries each address of a name in turn. `https://` selects TLS for all nodes, and
   * `http://` plaintext.
   */
  readonly endpoints: Endpoint | readonly Endpoint[];
  /**
   * `true` for TLS with the public CAs that Node.js trusts, an object for TLS with your own CA, or `false` for
   * plaintext. Default: TLS with the `ca.crt` in `NORIKV_CERTS_DIR` if that variable is set, otherwise plaintext.
   */
  readonly tls?: boolean | TlsOptions | undefined;
  /**
   * The user's token, or `''` for none. A function is called for each new connection, and once more if a node refuses
   * its result. Default: `NORIKV_TOKEN`, or the contents of `NORIKV_TOKEN_FILE`.
   */
  readonly token?: Token | undefined;
  /** The path of a file with the token, instead of `token`. It is reread for each new connection. */
  readonly tokenFile?: string | undefined;
}

type Environment = Readonly<Record<string, string | undefined>>;

/** Undefined if the variable is unset, empty or blank. */
const variable = (env: Environment, name: string): string | undefined => env[name]?.trim() || undefined;

/** An explicit scheme or option overrides `NORIKV_CERTS_DIR`. */
const selectTls = (
  tls: CredentialOptions['tls'],
  scheme: 'http' | 'https' | undefined,
  env: Environment,
): TlsOptions | false => {
  const given = tls === undefined || typeof tls === 'boolean' ? {} : checkTlsOptions(tls);
  if (scheme !== undefined && tls !== undefined && (scheme === 'https') !== (tls !== false)) {
    throw invalidArgument(`${scheme}:// endpoints contradict the tls option; remove the scheme or the option`);
  }
  if (tls === false || scheme === 'http') return false;
  if (tls === true || given.ca !== undefined || given.caFile !== undefined) return given;
  const directory = variable(env, 'NORIKV_CERTS_DIR');
  if (directory !== undefined) return { ...given, caFile: join(directory, 'ca.crt') };
  if (tls !== undefined || scheme !== undefined) return given;
  if (env.NORIKV_CERTS_DIR === undefined) return false;
  throw invalidArgument(
    "NORIKV_CERTS_DIR is empty. Set it to the directory with the cluster's ca.crt, or unset it for plaintext",
  );
};

const tokenFileSource = (name: string, file: unknown): (() => Promise<string>) => {
  // Messages show the path, so a token in its place is refused first.
  if (typeof file !== 'string' || file === '' || /^\s*nkv_[0-9a-f]{12}_/.test(file)) {
    throw invalidArgument(`${name} must be the path of a file that contains the token`);
  }
  const path = resolve(file);
  const source = `Token file ${path}`;
  const read = followFile(source, path, (text) => checkToken(source, text));
  return async () => read();
};

const selectToken = ({ token, tokenFile }: CredentialOptions, env: Environment) => {
  if (token !== undefined && tokenFile !== undefined) {
    throw invalidArgument('token and tokenFile are mutually exclusive');
  }
  if (token !== undefined) return tokenSource(token);
  if (tokenFile !== undefined) return tokenFileSource('tokenFile', tokenFile);
  const text = variable(env, 'NORIKV_TOKEN');
  const file = variable(env, 'NORIKV_TOKEN_FILE');
  if (text !== undefined && file !== undefined) {
    throw invalidArgument('NORIKV_TOKEN and NORIKV_TOKEN_FILE are both set; unset one of them');
  }
  if (text !== undefined) return tokenSource(checkToken('NORIKV_TOKEN', text));
  return file === undefined ? undefined : tokenFileSource('NORIKV_TOKEN_FILE', file);
};

const USE_TLS = "Set NORIKV_CERTS_DIR to the directory with the cluster's ca.crt";

/**
 * The TLS settings and the token of a client, from its options and the environment. `NoriClient` creates its own. Use
 * this class to reach the nodes' other APIs, such as REST, with the same settings.
 *
 * The token is held only in a closure, so printing or serializing this object cannot reveal it.
 */
export class Credentials {
  /** The endpoints as `host:port`. */
  readonly endpoints: readonly string[];
  /** The effective `tls` option. */
  readonly tls: TlsOptions | false;
  /**
   * Resolves to the current token, for the header `authorization: Bearer TOKEN`. Undefined if there is no token.
   * Rejects with `UNAUTHENTICATED` if the caller's function fails.
   */
  readonly token: (() => Promise<string>) | undefined;
  readonly #trust: Trust | undefined;

  /** @throws NoriError `INVALID_ARGUMENT` naming the option, variable or file */
  constructor(options: CredentialOptions, env: Environment = process.env) {
    const { addresses, scheme } = parseEndpoints(checkCall(options, CONNECT).endpoints);
    this.endpoints = addresses;
    this.tls = selectTls(options.tls, scheme, env);
    this.#trust = this.tls === false ? undefined : new Trust(this.tls);
    this.token = selectToken(options, env);
    for (const address of addresses) this.#checkPlaintext(address);
  }

  /**
   * Call this before each connection to a `host:port`. Returns the options for `tls.connect` or `https.request`, or
   * undefined for plaintext.
   *
   * @throws NoriError `INVALID_ARGUMENT` if the token would leave this machine in plaintext
   */
  connectionOptions(address: string): ConnectionOptions | undefined {
    this.#checkPlaintext(address);
    return this.#trust?.optionsFor(hostOf(address));
  }

  /** Converts a failed TLS handshake to an `UNAVAILABLE` error with its cause and fix. Undefined for other errors. */
  handshakeError(error: unknown): NoriError | undefined {
    const problem = this.#trust?.explain(error);
    return problem === undefined ? undefined : new NoriError('UNAVAILABLE', problem, {}, { cause: error });
  }

  /** Converts the message of a node's `UNAUTHENTICATED` response to an error that also names missing settings. */
  refusalError(message: string): NoriError {
    const sentences = [
      message.replace(/\.$/, ''),
      ...(this.tls === false && !message.includes('NORIKV_CERTS_DIR')
        ? [`This client does not use TLS. ${USE_TLS}`]
        : []),
      ...(this.token === undefined && !message.includes('NORIKV_TOKEN')
        ? ['This client has no token. Set NORIKV_TOKEN or NORIKV_TOKEN_FILE']
        : []),
    ];
    return new NoriError('UNAUTHENTICATED', sentences.join('. '));
  }

  #checkPlaintext(address: string): void {
    if (this.tls !== false || this.token === undefined || isLoopback(hostOf(address))) return;
    throw invalidArgument(`A token is not sent to ${address} without TLS. ${USE_TLS}, or remove the token`);
  }
}
