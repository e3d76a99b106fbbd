// Distinguishes HTTP/2 from HTTP/1.1. With TLS, ALPN has decided. In plaintext, the first 16 bytes of the HTTP/2
// preface are enough, because no HTTP/1.1 method is called PRI.
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import type { Clock } from 'nori-io';
import { isTls } from '../net/is-tls.js';
import { peekWithin } from '../net/peek.js';

const PREFACE = new TextEncoder().encode('PRI * HTTP/2.0\r\n');

export type HttpVersion = 'http1' | 'http2';

/** Undefined while the bytes are only a part of the preface. */
const versionOf = (received: Uint8Array): HttpVersion | undefined => {
  const length = Math.min(received.length, PREFACE.length);
  for (let i = 0; i < length; i++) if (received[i] !== PREFACE[i]) return 'http1';
  return length < PREFACE.length ? undefined : 'http2';
};

/**
 * Calls `decided` once the protocol is known, with none of the socket's bytes consumed. Destroys a socket that has not
 * revealed its protocol within `timeoutMs`.
 */
export const sniffProtocol = (
  socket: Socket,
  clock: Clock,
  timeoutMs: number,
  decided: (version: HttpVersion) => void,
): void => {
  if (isTls(socket)) {
    decided((socket as TLSSocket).alpnProtocol === 'h2' ? 'http2' : 'http1');
    return;
  }
  peekWithin(socket, clock, timeoutMs, versionOf, decided);
};
