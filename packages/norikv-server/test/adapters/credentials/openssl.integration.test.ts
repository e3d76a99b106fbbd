// Certificates and keys as openssl makes them.
import { execFileSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { describe, expect, test } from 'vitest';
import { lacking, runs } from '../../../../../test/support/prerequisites.js';
import { directoryWith, type Files, openDirectory, rejectionOf, sha256 } from '../support/certs-dir.js';

interface Issued {
  readonly cert: string;
  readonly key: string;
}

const NODE = 'subjectAltName=DNS:n1,IP:127.0.0.1\nextendedKeyUsage=serverAuth,clientAuth';
const CA = 'basicConstraints=critical,CA:TRUE\nkeyUsage=keyCertSign';

/** Runs openssl in a directory with `files`. The command has no quoting. */
const openssl = (command: string, files: Files = {}): string =>
  execFileSync('openssl', command.split(' '), { cwd: directoryWith(files), encoding: 'utf8', stdio: 'pipe' });

/** With the block `EC PARAMETERS` before a key in SEC 1 format. */
const ecKey = (): string => openssl('ecparam -name prime256v1 -genkey');

/** @param issuer undefined for a self-signed certificate */
const issue = (name: string, extensions: string, issuer?: Issued, key = ecKey(), days = 30): Issued => {
  const csr = openssl(`req -new -key key -subj /CN=${name}`, { key });
  const by = issuer === undefined ? '-signkey key' : '-CA ca -CAkey ca.key -CAcreateserial';
  const files = { csr, key, extensions, ca: issuer?.cert, 'ca.key': issuer?.key };
  // `-text` puts a description before the PEM block.
  return { cert: openssl(`x509 -req -in csr ${by} -days ${days} -extfile extensions -text`, files), key };
};

const filesOf = (ca: string, { cert, key }: Issued, chain = '') => ({
  ...{ 'ca.crt': ca, 'tls.crt': cert + chain, 'tls.key': key },
  'gossip.key': openssl('rand -base64 32'),
  'root-token.sha256': openssl('dgst -sha256 token', { token: 'token' }),
});

let shared: Issued | undefined;
const root = (): Issued => (shared ??= issue('root', CA));

describe.skipIf(lacking(runs('openssl', 'version'), 'install openssl'))('made by openssl', () => {
  const rsa = (modulusLength: number, type: 'pkcs1' | 'pkcs8'): string =>
    generateKeyPairSync('rsa', { modulusLength }).privateKey.export({ type, format: 'pem' }).toString();

  test.each([
    ['an RSA key in PKCS#8', () => openssl('genpkey -algorithm RSA')],
    ['an RSA key in PKCS#1', () => rsa(2048, 'pkcs1')],
    ['an EC key in SEC 1', ecKey],
    ['an EC key in PKCS#8', () => openssl('genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-384')],
    ['an Ed25519 key', () => openssl('genpkey -algorithm ed25519')],
  ])('%s works for a CA and a node', async (_, newKey) => {
    const key = newKey();
    const ca = issue('ca', CA, undefined, key);
    const { credentials } = await openDirectory(directoryWith(filesOf(ca.cert, issue('n1', NODE, ca, key))));
    expect(credentials.certificate.leaf.subject).toBe('CN=n1');
    expect(credentials.current.rootTokenHashes).toEqual([sha256('token')]);
  });

  test('an intermediate CA may be in tls.crt or ca.crt, and its expiry counts', async () => {
    const middle = issue('middle', CA, root(), ecKey(), 5);
    const leaf = issue('n1', NODE, middle);
    for (const files of [filesOf(root().cert, leaf, middle.cert), filesOf(middle.cert + root().cert, leaf)]) {
      const { certificate } = (await openDirectory(directoryWith(files))).credentials;
      expect(certificate.tls.cert.match(/BEGIN CERTIFICATE/g)).toHaveLength(2);
      expect(Math.round((certificate.caExpiresMs! - Date.now()) / 86_400_000)).toBe(5);
    }
    expect(await rejectionOf(filesOf(root().cert, leaf))).toMatch(/issuer is "CN=middle".*append any intermediate/);
  });

  test('an intermediate CA alone is trusted, but not its sibling', async () => {
    const [ours, sibling] = [issue('ours', CA, root()), issue('sibling', CA, root())];
    const leaf = issue('n1', NODE, ours);
    const renewed = issue('ours', CA, root(), ours.key, 60);
    for (const chain of ['', ours.cert, renewed.cert, ours.cert + root().cert]) {
      expect(await rejectionOf(filesOf(ours.cert, leaf, chain))).toBe('accepted');
      expect(await rejectionOf(filesOf(sibling.cert, leaf, chain))).toMatch(/not signed by a CA in/);
    }
    expect(await rejectionOf(filesOf(leaf.cert, leaf))).toMatch(/"CN=n1", which is not a CA/);
  });

  test('a self-signed certificate without key usages can be its own CA', async () => {
    const own = issue('n1', 'subjectAltName=DNS:n1');
    expect(await rejectionOf(filesOf(own.cert, own))).toBe('accepted');
  });

  test('a certificate for servers only suffices until the node has peers', async () => {
    const files = filesOf(root().cert, issue('n1', 'subjectAltName=DNS:n1\nextendedKeyUsage=serverAuth', root()));
    expect(await rejectionOf(files, { hasPeers: false })).toBe('accepted');
    expect(await rejectionOf(files)).toMatch(/lacks the extended key usage clientAuth.*serverAuth,clientAuth/);
  });

  test.each<[string, () => Issued, RegExp]>([
    ['only a common name', () => issue('n1', 'keyUsage=digitalSignature', root()), /no subject alternative names/],
    ['a wildcard for the node ID', () => issue('n1', 'subjectAltName=DNS:*', root()), /lacks the exact name DNS:n1/],
    ['a client certificate', () => issue('n1', NODE.replace('serverAuth,', ''), root()), /usage serverAuth/],
    ['a CA of the same name', () => issue('n1', NODE, issue('root', CA)), /"CN=root", but another CA of that name/],
    ['a short RSA key', () => issue('n1', NODE, root(), rsa(512, 'pkcs8')), /fails a TLS handshake \(.*too small/],
    [
      'a signing request',
      () => ({ cert: openssl('req -new -key key -subj /CN=n1', { key: root().key }), key: root().key }),
      /holds a signing request.*have your CA sign it/,
    ],
  ])('%s is rejected', async (_, leaf, message) => {
    expect(await rejectionOf(filesOf(root().cert, leaf()))).toMatch(message);
  });

  test.each([
    ['is not a CA', 'basicConstraints=CA:FALSE', /fails a TLS handshake/],
    ['may not sign this name', `${CA}\nnameConstraints=permitted;DNS:other`, /fails a TLS handshake/],
    ['may only sign for servers', `${CA}\nextendedKeyUsage=serverAuth`, /fails a TLS handshake \(as a client/],
  ])('an issuer that %s is rejected', async (_, extensions, message) => {
    const middle = issue('middle', extensions, root());
    expect(await rejectionOf(filesOf(root().cert, issue('n1', NODE, middle), middle.cert))).toMatch(message);
  });
});
