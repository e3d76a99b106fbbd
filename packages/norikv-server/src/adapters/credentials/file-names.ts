/** The files of a node's `certs-dir`. The first three have the names of a Kubernetes TLS secret. */
export const NODE_FILES = {
  ca: 'ca.crt',
  cert: 'tls.crt',
  key: 'tls.key',
  gossipKeys: 'gossip.key',
  rootTokenHashes: 'root-token.sha256',
} as const;

/** The files that only the CA's directory has. */
export const CA_FILES = { key: 'ca.key', rootToken: 'root.token' } as const;
