// Ignores offers to upgrade to another protocol (`Upgrade: h2c`, `TLS/1.2`), which the Java and Apache HTTP clients
// send by default. Each port accepts only one protocol.
import type { IncomingMessage, Server, ServerOptions } from 'node:http';
import type { Socket } from 'node:net';

/** True if `request` asks for a WebSocket. */
export const isWebSocket = (request: IncomingMessage): boolean =>
  request.headers.upgrade?.toLowerCase() === 'websocket';

/**
 * From version 25, Node.js separates an upgrade request from its body in a way that {@link serveWithoutOffer} cannot
 * undo, so these options make it skip the upgrade. Earlier versions that have the option lose the data that directly
 * follows the request.
 */
export const offerOptions = (isAccepted: (request: IncomingMessage) => boolean): ServerOptions =>
  Number.parseInt(process.versions.node, 10) < 25 ? {} : ({ shouldUpgradeCallback: isAccepted } as ServerOptions);

/** The headers of an offer. `Connection` can carry other options and is filtered separately. */
const OFFER = /^(upgrade|http2-settings)$/i;

/** Serializes the request head without the offer. */
const headWithoutOffer = ({ method, url, httpVersion, rawHeaders }: IncomingMessage): string => {
  let head = `${method} ${url} HTTP/${httpVersion}\r\n`;
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i]!;
    let value = rawHeaders[i + 1]!;
    if (OFFER.test(name)) continue;
    if (name.toLowerCase() === 'connection') {
      const options = value.split(',').filter((option) => !OFFER.test(option.trim()));
      if (options.length === 0) continue;
      value = options.join(',');
    }
    head += `${name}: ${value}\r\n`;
  }
  return `${head}\r\n`;
};

/**
 * Node.js detaches a connection that offers an upgrade. This returns it to `server` and replays the request without the
 * offer.
 *
 * @param following the bytes that have arrived after the head
 */
export const serveWithoutOffer = (
  server: Server,
  request: IncomingMessage,
  socket: Socket,
  following: Uint8Array,
): void => {
  socket.unshift(Buffer.concat([Buffer.from(headWithoutOffer(request), 'latin1'), following]));
  server.emit('connection', socket);
  socket.resume();
};
