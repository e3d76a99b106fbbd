import { X509Certificate } from 'node:crypto';
import { checkServerIdentity } from 'node:tls';
import type { PeerCertificates, PeerTlsOptions } from './options.js';
import { isTrusted } from './trust-anchors.js';

const USAGES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' };

const pem = (text: PeerCertificates['ca']): string =>
  typeof text === 'string' ? text : new TextDecoder().decode(text);

/**
 * Why peers with the same options would refuse a node's own certificate. In the mode `allow` nobody dials with TLS, so
 * nothing else reveals that before the cluster depends on it. The transport must have accepted the options.
 */
export function ownCertificateProblem(nodeId: string, tls: PeerTlsOptions, nowMs: number): string | undefined {
  const { checkNodeName = true, nameOf } = tls;
  const certificate = new X509Certificate(pem(tls.cert));
  const { subjectAltName, validFrom, validTo } = certificate;
  // Deno's `keyUsage` differs from that of Node.js.
  const keyUsage = certificate.toLegacyObject().ext_key_usage;
  const name = nameOf?.(nodeId) ?? nodeId;
  const isNamed =
    checkNodeName === 'exact'
      ? subjectAltName?.split(', ').includes(`DNS:${name}`)
      : !checkNodeName || checkServerIdentity(name, certificate.toLegacyObject()) === undefined;
  if (!isNamed) return `it needs the name DNS:${name}, and has ${subjectAltName ?? 'none'}`;
  const missing = Object.entries(USAGES).find(([, oid]) => keyUsage !== undefined && !keyUsage.includes(oid));
  if (missing !== undefined) return `its extended key usage lacks ${missing[0]}`;
  // biome-ignore lint/style/noRestrictedGlobals: it only parses
  const [fromMs, toMs] = [validFrom, validTo].map(Date.parse);
  if (nowMs < fromMs! || nowMs > toMs!) return `it is valid from ${validFrom} to ${validTo}`;
  return isTrusted(pem(tls.cert), pem(tls.ca)) ? undefined : 'no CA in tls.ca has signed it';
}
