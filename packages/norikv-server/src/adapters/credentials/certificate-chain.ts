// Builds a certificate's chain, and checks the dates on it.
import type { X509Certificate } from 'node:crypto';
import { shown } from '../../config/text.js';

/** A distinguished name for a message: one line, quoted, with control characters escaped. */
export const nameOf = (name: string | undefined): string => shown((name ?? '').replaceAll('\n', ', '));

export const notAfterMs = (certificate: X509Certificate): number => Date.parse(certificate.validTo);

export const notBeforeMs = (certificate: X509Certificate): number => Date.parse(certificate.validFrom);

export const lifetimeMs = (certificate: X509Certificate): number => notAfterMs(certificate) - notBeforeMs(certificate);

export const isSelfSigned = (certificate: X509Certificate): boolean =>
  certificate.subject === certificate.issuer && certificate.verify(certificate.publicKey);

export const isAmong = (certificates: readonly X509Certificate[], wanted: X509Certificate): boolean =>
  certificates.some(({ raw }) => raw.equals(wanted.raw));

/**
 * Follows the issuers of `leaf` for as long as there are any, and returns the chain, leaf first.
 * If a CA was renewed with the same key, a valid issuer in `trusted` is taken, or else the longest-lived one.
 */
export const buildChain = (
  leaf: X509Certificate,
  trusted: readonly X509Certificate[],
  presented: readonly X509Certificate[],
  nowMs: number,
): X509Certificate[] => {
  const rank = (certificate: X509Certificate) => (notBeforeMs(certificate) <= nowMs ? notAfterMs(certificate) : 0);
  const ranked = [...trusted, ...presented].sort((a, b) => rank(b) - rank(a));
  const chain = [leaf];
  for (let last = leaf; !isSelfSigned(last);) {
    const issuers = ranked.filter(
      (issuer) => issuer.subject === last.issuer && !isAmong(chain, issuer) && last.verify(issuer.publicKey),
    );
    const valid = issuers.filter((each) => rank(each) > nowMs);
    const anchors = valid.filter((each) => isAmong(trusted, each));
    // A root wins over a cross-signed copy of itself, whose own issuer may be unknown.
    const issuer = anchors.find(isSelfSigned) ?? anchors[0] ?? valid.find(isSelfSigned) ?? issuers[0];
    if (issuer === undefined) break;
    chain.push(issuer);
    last = issuer;
  }
  return chain;
};
