// Lets OpenSSL judge a node's credentials, in a handshake with itself in memory. It knows rules that the checks in
// certificate-check.ts do not repeat: key sizes, signature algorithms, path lengths and name constraints.
import { duplexPair } from 'node:stream';
import { connect, createServer } from 'node:tls';
import type { TlsCredentials } from '../../ports/credentials.js';

/**
 * Resolves with OpenSSL's objection, or with undefined if the handshake succeeds.
 * @param isMutual also presents the certificate as a TLS client, as a peer does
 */
export const trialHandshake = async (tls: TlsCredentials, isMutual: boolean): Promise<string | undefined> => {
  const [near, far] = duplexPair();
  try {
    await new Promise<void>((resolve, reject) => {
      const server = createServer({ ...tls, requestCert: isMutual, rejectUnauthorized: false }, (socket) => {
        socket.on('error', reject);
        if (isMutual && !socket.authorized) reject(new Error(`as a client: ${socket.authorizationError}`));
        else resolve();
      });
      server.on('tlsClientError', reject);
      server.emit('connection', far);
      const verify = { rejectUnauthorized: tls.ca !== '', checkServerIdentity: () => undefined };
      connect({ ...tls, ...verify, socket: near }).on('error', reject);
    });
    return undefined;
  } catch (error) {
    return (error as { reason?: string }).reason ?? (error as Error).message;
  } finally {
    near.destroy();
    far.destroy();
  }
};
