// The contents of a node's `certs-dir`, which can change while the node runs.

/** What a node presents and trusts in a TLS handshake, as PEM. The three belong together and change together. */
export interface TlsCredentials {
  /** The trusted CAs. Empty only on a node without peers, which verifies no certificates. */
  readonly ca: string;
  /** The node's certificate, followed by any intermediates. */
  readonly cert: string;
  readonly key: string;
}

/** The valid credentials at one time. An unchanged part keeps its identity in a reload, so `!==` finds changes. */
export interface CredentialSet {
  readonly tls: TlsCredentials;
  /** Distinct keys of 32 bytes. The first encrypts, and all decrypt. Empty only on a node without peers. */
  readonly gossipKeys: readonly Uint8Array[];
  /** The SHA-256 of each root token, as lower-case hex. Empty if there is no root token. */
  readonly rootTokenHashes: readonly string[];
}

/** A node's credentials. A node with `tls=off` has none. */
export interface Credentials {
  readonly current: CredentialSet;
  /** When the current certificate, or the first CA above it, expires; milliseconds since the epoch. */
  readonly expiresMs: number;
  /** Calls `listener` after each change of `current`. Returns a function that unsubscribes. */
  onChange(listener: (current: CredentialSet, previous: CredentialSet) => void): () => void;
  /**
   * Call before opening the gossip and peer ports. From then on, `current` has a CA, a gossip key, and a certificate
   * that names the node's ID and is valid for TLS clients as well as servers.
   * @throws CredentialsError if the directory lacks one of them
   */
  requirePeers(): Promise<void>;
}

/** A credentials file cannot be used. The message names the file, the cause and the fix, and never a secret. */
export class CredentialsError extends Error {
  override readonly name = 'CredentialsError';
  readonly code = 'INVALID_CREDENTIALS';
}
