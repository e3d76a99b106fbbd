// Explains failed TLS handshakes, given the error codes of Node.js. Browsers do not reveal the cause.

/** OpenSSL's other results of verifying a chain. */
const UNTRUSTED = /CERT|^UNABLE_TO_(GET_ISSUER|VERIFY)|^INVALID_CA$|^PATH_LENGTH_EXCEEDED$/;

/**
 * Returns the cause and fix if `error` or one of its causes is a failed handshake that a retry would not cure.
 *
 * @param trusted names the trusted CAs, and how to change them
 */
export const handshakeProblem = (error: unknown, trusted: string): string | undefined => {
  if (typeof error !== 'object' || error === null) return undefined;
  const { code, message, host, cert, cause } = error as Error & {
    readonly code?: unknown;
    readonly host?: string;
    readonly cert?: { readonly subjectaltname?: string };
  };
  // A socket that has already been written to reports this as `EPROTO`, with OpenSSL's reason only in the message.
  if (/wrong.version.number|packet.length.too.long/i.test(String(code === 'EPROTO' ? message : code))) {
    return 'The node does not use TLS. Start it with --certs-dir, or unset NORIKV_CERTS_DIR and use http://';
  }
  switch (code) {
    case 'ERR_TLS_CERT_ALTNAME_INVALID':
      return (
        `The node's certificate is not valid for ${host}; it covers ${cert?.subjectaltname ?? 'no host names'}. ` +
        `Connect by a name that it covers, or reissue it with: norikv cert node NAME ${host}`
      );
    case 'CERT_HAS_EXPIRED':
      return "The node's certificate or its CA has expired. Renew it (norikv cert node NAME), or check the clock";
    case 'CERT_NOT_YET_VALID':
      return "The node's certificate or its CA is not valid yet. Check the clocks of this machine and of its issuer";
    case 'INVALID_PURPOSE':
      return "The node's certificate is not a server certificate. Reissue it with the extended key usage serverAuth";
    default:
      return typeof code === 'string' && UNTRUSTED.test(code)
        ? `The node's certificate (${code}) was not issued by ${trusted}`
        : handshakeProblem(cause, trusted);
  }
};
