// Validates a node's certificate, key and CA bundle together. Every error names the file and the fix.
import type { X509Certificate } from 'node:crypto';
import { duplexPair } from 'node:stream';
import { connect, createServer } from 'node:tls';
import { withTrustAnchors } from 'nori-raft/tcp-transport';
import { shown } from '../../config/text.js';
import { CredentialsError, type TlsCredentials } from '../../ports/credentials.js';
import { buildChain, isAmong, isSelfSigned, lifetimeMs, nameOf, notAfterMs, notBeforeMs } from './certificate-chain.js';
import type { CredentialFile } from './credential-file.js';
import { parseCertificates, parsePrivateKey } from './pem.js';

const SERVER_AUTH = '1.3.6.1.5.5.7.3.1';
const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

/** `tls.crt`, `tls.key` and `ca.crt`. A node without peers needs no CA, so it can use a public CA's certificate. */
export interface CertificateFiles {
  readonly cert: CredentialFile;
  readonly key: CredentialFile;
  readonly ca: CredentialFile | undefined;
}

/** The node that is to use a certificate. */
export interface CertificateUser {
  readonly nodeId: string;
  /** Peers check the node ID in the certificate, and the node dials them with it as a TLS client. */
  readonly hasPeers: boolean;
}

/** A certificate that has passed {@link checkCertificate}. */
export interface NodeCertificate {
  readonly tls: TlsCredentials;
  readonly leaf: X509Certificate;
  readonly expiresMs: number;
  /** When the first CA above it expires. Undefined if the files hold none. */
  readonly caExpiresMs: number | undefined;
  /** The whole validity periods of the same two certificates. */
  readonly lifetimeMs: number;
  readonly caLifetimeMs: number | undefined;
}

/** @throws CredentialsError for the first problem found */
export const checkCertificate = async (
  files: CertificateFiles,
  user: CertificateUser,
  nowMs: number,
): Promise<NodeCertificate> => {
  const presented = parseCertificates(files.cert);
  const key = parsePrivateKey(files.key);
  const trusted = files.ca === undefined ? [] : parseCertificates(files.ca);
  const leaf = presented.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf === undefined) {
    throw new CredentialsError(
      `${files.key.path} is not the key of ${files.cert.path}; install the certificate and its key together`,
    );
  }
  const whole = buildChain(leaf, trusted, presented, nowMs);
  // Verification ends at the highest CA in `ca.crt`, which may be an intermediate.
  const anchorAt = whole.findLastIndex((certificate) => isAmong(trusted, certificate));
  const chain = anchorAt === -1 ? whole : whole.slice(0, anchorAt + 1);
  const problem =
    datesProblem(chain, files, user, nowMs) ??
    trustProblem(chain, trusted, files, user) ??
    namesProblem(leaf, files.cert.path, user) ??
    usageProblem(leaf, files.cert.path, user);
  if (problem !== undefined) throw new CredentialsError(problem);
  // All that `tls.crt` holds is sent: clients with other roots may need a cross-signed certificate from it.
  const sent = [leaf, ...presented.filter((certificate) => certificate !== leaf)];
  const intermediates = chain.filter((certificate) => !isSelfSigned(certificate) && !isAmong(sent, certificate));
  const tls = {
    ca: trusted.join(''),
    cert: [...sent, ...intermediates].join(''),
    key: key.export({ type: 'pkcs8', format: 'pem' }).toString(),
  };
  const objection = await trialHandshake(tls, user.hasPeers);
  if (objection !== undefined) {
    throw new CredentialsError(
      `${files.cert.path} fails a TLS handshake (${objection}); check it and its CAs with \`openssl verify\`, ` +
        `or ${reissue(user)}`,
    );
  }
  const [ca] = chain.slice(1).sort((a, b) => notAfterMs(a) - notAfterMs(b));
  return {
    tls,
    leaf,
    expiresMs: notAfterMs(leaf),
    caExpiresMs: ca && notAfterMs(ca),
    lifetimeMs: lifetimeMs(leaf),
    caLifetimeMs: ca && lifetimeMs(ca),
  };
};

const reissue = ({ nodeId }: CertificateUser): string => `issue a new one with \`norikv cert node ${nodeId} HOST...\``;

const dateOf = (atMs: number): string => new Date(atMs).toISOString().replace(/\.\d+Z$/, 'Z');

const datesProblem = (
  chain: readonly X509Certificate[],
  { cert }: CertificateFiles,
  user: CertificateUser,
  nowMs: number,
): string | undefined => {
  // From the root down, because a new certificate from an expired CA would not help.
  for (const certificate of chain.toReversed()) {
    const isLeaf = certificate === chain[0];
    const what = isLeaf ? cert.path : `The CA ${nameOf(certificate.subject)}, which signed ${cert.path},`;
    if (nowMs > notAfterMs(certificate)) {
      const fix = isLeaf ? `renew it with \`norikv cert node ${user.nodeId}\` or at your CA` : 'replace the CA';
      return `${what} expired at ${dateOf(notAfterMs(certificate))}; ${fix}`;
    }
    if (nowMs < notBeforeMs(certificate)) {
      // A reload logs each different message, so this one must not contain the present time.
      return (
        `${what} is not valid before ${dateOf(notBeforeMs(certificate))}; ` +
        'correct the clock of this machine or of the one that issued it, or wait'
      );
    }
  }
  return undefined;
};

const trustProblem = (
  chain: readonly X509Certificate[],
  trusted: readonly X509Certificate[],
  { cert, ca }: CertificateFiles,
  user: CertificateUser,
): string | undefined => {
  if (ca === undefined) return undefined;
  const top = chain.at(-1)!;
  if (!chain.some((certificate) => isAmong(trusted, certificate))) {
    const isNamesake = trusted.some(({ subject }) => subject === top.issuer);
    return (
      `${cert.path} is not signed by a CA in ${ca.path}: its issuer is ${nameOf(top.issuer)}` +
      `${isNamesake ? ', but another CA of that name' : ''}. Add that CA to ${ca.path}, ` +
      `append any intermediate certificates to ${cert.path}, or ${reissue(user)}`
    );
  }
  if (top.ca || isSelfSigned(top)) return undefined;
  return `${ca.path} holds ${nameOf(top.subject)}, which is not a CA; replace it with the CA ${nameOf(top.issuer)}`;
};

const namesProblem = (leaf: X509Certificate, path: string, user: CertificateUser): string | undefined => {
  const { nodeId, hasPeers } = user;
  if (!leaf.subjectAltName) {
    return (
      `${path} has no subject alternative names, and the common name does not count; have it issued with ` +
      `subjectAltName=DNS:${nodeId} and the node's host names, or ${reissue(user)}`
    );
  }
  // Node.js quotes and escapes a name that contains a comma, so the separator is unambiguous.
  if (!hasPeers || leaf.subjectAltName.split(', ').includes(`DNS:${nodeId}`)) return undefined;
  return (
    `${path} is not the certificate of node ${nodeId}: it lacks the exact name DNS:${nodeId}, and has ` +
    `${shown(leaf.subjectAltName)}. Correct --node-id or --certs-dir, or ${reissue(user)}`
  );
};

const usageProblem = (leaf: X509Certificate, path: string, user: CertificateUser): string | undefined => {
  // Deno's `keyUsage` differs from that of Node.js. Without the extension, every use is allowed.
  const usages: readonly string[] = leaf.toLegacyObject().ext_key_usage ?? [SERVER_AUTH, CLIENT_AUTH];
  const lacks = (usage: string, why: string) =>
    `${path} lacks the extended key usage ${usage}, ${why}; ` +
    `have it issued with extendedKeyUsage=serverAuth,clientAuth, or ${reissue(user)}`;
  if (!usages.includes(SERVER_AUTH)) return lacks('serverAuth', 'which every node needs');
  if (user.hasPeers && !usages.includes(CLIENT_AUTH)) return lacks('clientAuth', 'which a node needs to dial peers');
  return undefined;
};

/**
 * Lets OpenSSL judge the credentials, in a handshake with itself in memory. It knows rules that the checks above do not
 * repeat: key sizes, signature algorithms, path lengths and name constraints.
 *
 * Resolves with OpenSSL's objection, or with undefined if the handshake succeeds.
 * @param isMutual also presents the certificate as a TLS client, as a peer does
 */
const trialHandshake = async (tls: TlsCredentials, isMutual: boolean): Promise<string | undefined> => {
  const [near, far] = duplexPair();
  const ca = withTrustAnchors(tls.ca);
  try {
    await new Promise<void>((resolve, reject) => {
      const server = createServer({ ...tls, ca, requestCert: isMutual, rejectUnauthorized: false }, (socket) => {
        socket.on('error', reject);
        if (isMutual && !socket.authorized) reject(new Error(`as a client: ${socket.authorizationError}`));
        else resolve();
      });
      server.on('tlsClientError', reject);
      server.emit('connection', far);
      const verify = { rejectUnauthorized: tls.ca !== '', checkServerIdentity: () => undefined };
      connect({ ...tls, ca, ...verify, socket: near }).on('error', reject);
    });
    return undefined;
  } catch (error) {
    return (error as { reason?: string }).reason ?? (error as Error).message;
  } finally {
    near.destroy();
    far.destroy();
  }
};
