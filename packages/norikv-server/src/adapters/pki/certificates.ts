// Creates X.509 certificates, which node:crypto can only read. Nodes never load this module, because `@peculiar/x509`
// needs a global polyfill.
import { createPrivateKey, createPublicKey, generateKeyPairSync, randomBytes, webcrypto } from 'node:crypto';
import { isIP } from 'node:net';
import { PkiError } from './pki-error.js';

export const DAY_MS = 86_400_000;
const CA_DAYS = 3650;
export const NODE_DAYS = 365;
/** Nodes warn this long before a certificate of {@link NODE_DAYS} expires. */
export const RENEW_DAYS = 30;
/** A new certificate is valid from this long ago, so that machines with slow clocks accept it. */
const BACKDATE_MS = DAY_MS;
const CURVES: Readonly<Record<string, string>> = { prime256v1: 'P-256', secp384r1: 'P-384', secp521r1: 'P-521' };

/** A certificate and its private key, as PEM. */
export interface KeyPair {
  readonly cert: string;
  readonly key: string;
}

/** The validity period, in milliseconds since the epoch. */
export interface Validity {
  /** Default: a day ago, or a day before an end in the past. */
  readonly notBeforeMs?: number;
  /** Default: in {@link CA_DAYS} or {@link NODE_DAYS}. */
  readonly notAfterMs?: number;
}

export interface CertificateRequest extends Validity {
  /** The common name and the first DNS name, by which peers identify the node. */
  readonly nodeId: string;
  /** Further DNS names and IP addresses. */
  readonly hosts: readonly string[];
  /** The private key to certify. Default: a new one. */
  readonly key?: string;
  /** Omits all subject alternative names, which makes a certificate that nodes reject. */
  readonly withoutSans?: boolean;
}

/** The library needs a global polyfill while it loads. Bundlers keep the order of awaited imports. */
const loadLibrary = async () => {
  await import('reflect-metadata');
  return import('@peculiar/x509');
};

/** An ECDSA P-256 key in PKCS #8. */
const newPrivateKey = (): string =>
  generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  }).privateKey;

const publicKeyOf = (key: string): Uint8Array<ArrayBuffer> =>
  new Uint8Array(createPublicKey(key).export({ type: 'spki', format: 'der' }));

const signingKeyOf = (pem: string): Promise<webcrypto.CryptoKey> => {
  const key = createPrivateKey(pem);
  const namedCurve = CURVES[key.asymmetricKeyDetails?.namedCurve ?? ''];
  if (namedCurve === undefined && key.asymmetricKeyType !== 'rsa') {
    throw new PkiError('INVALID_ARGUMENT', 'The CA key is neither RSA nor ECDSA on a NIST curve. Sign with openssl.');
  }
  const algorithm = namedCurve ? { name: 'ECDSA', namedCurve } : { name: 'RSASSA-PKCS1-v1_5', hash: 'SHA-256' };
  return webcrypto.subtle.importKey('pkcs8', key.export({ type: 'pkcs8', format: 'der' }), algorithm, false, ['sign']);
};

const periodOf = ({ notBeforeMs, notAfterMs }: Validity, days: number) => ({
  notBefore: new Date(notBeforeMs ?? Math.min(Date.now(), notAfterMs ?? Infinity) - BACKDATE_MS),
  notAfter: new Date(notAfterMs ?? Date.now() + days * DAY_MS),
});

/**
 * Creates a CA. Its name is unique, so that verifiers tell two CAs apart during a rotation.
 * @param parent the CA that signs it. Default: it is self-signed.
 */
export const createCa = async (validity: Validity = {}, parent?: KeyPair): Promise<KeyPair> => {
  const x509 = await loadLibrary();
  const key = newPrivateKey();
  const publicKey = publicKeyOf(key);
  const name = [{ CN: [`NoriKV CA ${randomBytes(4).toString('hex')}`] }];
  const cert = await x509.X509CertificateGenerator.create({
    subject: name,
    issuer: parent === undefined ? name : new x509.X509Certificate(parent.cert).subjectName,
    ...periodOf(validity, CA_DAYS),
    publicKey,
    signingKey: await signingKeyOf(parent?.key ?? key),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign, true),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
    ],
  });
  return { cert: `${cert.toString('pem')}\n`, key };
};

/** The library misreads an IPv6 address that ends in the dotted form, such as `::ffff:10.0.0.1`. */
const undotted = (host: string): string =>
  isIP(host) === 6 && host.includes('.') ? new URL(`http://[${host}]`).hostname.slice(1, -1) : host;

/** Issues a node's certificate, for use as a server and as a client of its peers. */
export const issueCertificate = async (ca: KeyPair, request: CertificateRequest): Promise<KeyPair> => {
  const x509 = await loadLibrary();
  const { nodeId, key = newPrivateKey() } = request;
  const issuer = new x509.X509Certificate(ca.cert);
  const issuerKeyId = issuer.getExtension(x509.SubjectKeyIdentifierExtension)?.keyId;
  const publicKey = publicKeyOf(key);
  // A node ID is a DNS name even if it looks like an IP address.
  const hosts = [...new Set(request.hosts)].filter((host) => host !== nodeId || isIP(host) !== 0);
  const names = new x509.SubjectAlternativeNameExtension([
    { type: 'dns', value: nodeId },
    ...hosts.map((host) => ({ type: isIP(host) === 0 ? ('dns' as const) : ('ip' as const), value: undotted(host) })),
  ]);
  const cert = await x509.X509CertificateGenerator.create({
    subject: [{ CN: [nodeId] }],
    issuer: issuer.subjectName,
    ...periodOf(request, NODE_DAYS),
    publicKey,
    signingKey: await signingKeyOf(ca.key),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth, x509.ExtendedKeyUsage.clientAuth]),
      await x509.SubjectKeyIdentifierExtension.create(publicKey),
      ...(issuerKeyId === undefined ? [] : [new x509.AuthorityKeyIdentifierExtension(issuerKeyId)]),
      ...(request.withoutSans ? [] : [names]),
    ],
  });
  return { cert: `${cert.toString('pem')}\n`, key };
};

/** The DNS names and IP addresses of a certificate. */
export const hostsOf = async (cert: string): Promise<string[]> => {
  const x509 = await loadLibrary();
  const names = new x509.X509Certificate(cert).getExtension(x509.SubjectAlternativeNameExtension)?.names.items ?? [];
  return names.filter(({ type }) => type === 'dns' || type === 'ip').map(({ value }) => value);
};
