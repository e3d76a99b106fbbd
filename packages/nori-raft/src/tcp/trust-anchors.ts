import { X509Certificate } from 'node:crypto';

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----/g;
/** What `openssl x509 -addtrust serverAuth -addtrust clientAuth` appends to a certificate's DER. */
const TRUST_SETTINGS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

/**
 * Prepares a PEM bundle for the `ca` option of `node:tls`, so that an intermediate CA is trusted without its root.
 *
 * `tls.Server` ignores the option `allowPartialTrustChain`. So each CA whose issuer is not in the bundle becomes a
 * `TRUSTED CERTIFICATE`, at which OpenSSL ends a chain.
 */
export function withTrustAnchors(bundle: string): string {
  const certificates = new Map((bundle.match(CERTIFICATE) ?? []).map((block) => [block, parse(block)]));
  const hasIssuer = (certificate: X509Certificate): boolean =>
    certificates.values().some((issuer) => isIssuedBy(certificate, issuer));
  return bundle.replace(CERTIFICATE, (block) => {
    const certificate = certificates.get(block);
    if (!certificate?.ca || hasIssuer(certificate)) return block;
    const base64 = Buffer.concat([certificate.raw, TRUST_SETTINGS]).toString('base64');
    return `-----BEGIN TRUSTED CERTIFICATE-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END TRUSTED CERTIFICATE-----`;
  });
}

/** The fingerprint of the CA, in `chain` or `bundle`, that signed the first certificate of `chain`. Empty: none did. */
export function issuerOf(chain: string, bundle: string): string {
  const [leaf, ...issuers] = ((chain + bundle).match(CERTIFICATE) ?? []).map(parse);
  return (leaf && issuers.find((issuer) => isIssuedBy(leaf, issuer))?.fingerprint256) ?? '';
}

/** Whether `bundle` has a certificate of `chain`, or a CA that signed one. */
export function isTrusted(chain: string, bundle: string): boolean {
  const [own, trusted] = [chain, bundle].map((text) =>
    (text.match(CERTIFICATE) ?? []).flatMap((block) => parse(block) ?? []),
  );
  return own!.some((each) => trusted!.some((ca) => ca.raw.equals(each.raw) || isIssuedBy(each, ca)));
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate | undefined): boolean {
  return issuer !== undefined && certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** A damaged block is left to `node:tls`. */
function parse(block: string): X509Certificate | undefined {
  try {
    return new X509Certificate(block);
  } catch {
    return undefined;
  }
}
