import type { X509Certificate } from 'node:crypto';
import { isIP } from 'node:net';

/** Whether a client that dials `host`, a name or an IP address, accepts the certificate. */
export const coversHost = (certificate: X509Certificate, host: string): boolean => {
  const bare = host.replace(/%.*|\.$/, '');
  if (isIP(bare) !== 0) return certificate.checkIP(bare) !== undefined;
  // OpenSSL reads a leading dot as "any subdomain".
  if (!/^\w[\w.-]*$/.test(bare)) return false;
  return certificate.checkHost(bare, { subject: 'never', partialWildcards: false }) !== undefined;
};
