// Reads the token of a request.
import type { IncomingHttpHeaders } from 'node:http';

const BEARER = /^bearer +/i;

/** The subprotocol that the server selects for a WebSocket. */
export const WEBSOCKET_PROTOCOL = 'norikv';
/** A browser cannot set headers on a WebSocket, so it offers its token as a subprotocol with this prefix. */
export const BEARER_PROTOCOL_PREFIX = 'norikv.bearer.';

/** The token in the `Authorization` header. Other schemes, such as a proxy's `Basic`, count as no token. */
export const bearerToken = ({ authorization }: IncomingHttpHeaders): string | undefined => {
  const scheme = authorization === undefined ? null : BEARER.exec(authorization);
  return scheme === null ? undefined : authorization!.slice(scheme[0].length);
};

/** The token of a WebSocket handshake: in a subprotocol as base64url, or else in the `Authorization` header. */
export const webSocketToken = (headers: IncomingHttpHeaders): string | undefined => {
  const offers = headers['sec-websocket-protocol']?.split(',').map((offer) => offer.trim());
  const offer = offers?.find((each) => each.startsWith(BEARER_PROTOCOL_PREFIX));
  if (offer === undefined) return bearerToken(headers);
  return Buffer.from(offer.slice(BEARER_PROTOCOL_PREFIX.length), 'base64url').toString('latin1');
};
