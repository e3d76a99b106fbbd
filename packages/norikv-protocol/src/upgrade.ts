// `Kv.Pipeline` on a plain connection, after an HTTP/1.1 upgrade (README, "Upgrading a pipeline").
import { frameMessage } from './framing.js';

/** The value of the `Upgrade` header. */
export const UPGRADE_PROTOCOL = 'norikv-frames/1';
/** With this request header, `Kv.Pipeline` may send a frame with `upgrade_offer`. */
export const UPGRADE_NOTICES_HEADER = 'norikv-upgrade-notices';
/** Repeats the offer in the upgrade request, so that no other node or worker accepts it. */
export const UPGRADE_OFFER_HEADER = 'norikv-upgrade-offer';
/** The bytes that a client may send before its first credit. */
export const UPGRADE_CREDIT_BYTES = 65_535;

/** The first byte of each message that is not a frame. */
export const CONTROL = /* @__PURE__ */ Object.freeze({ ping: 2, pong: 3, credit: 4, end: 0x80 } as const);

/** A control message with its prefix, ready to be written. */
export const controlMessage = (type: number, body: Uint8Array = new Uint8Array(0)): Uint8Array => {
  const message = frameMessage(body);
  message[0] = type;
  return message;
};

/** Header lines, each with its CRLF. No name or value may contain a line break. */
export const formatHeaderLines = (headers: Readonly<Record<string, string>>): string =>
  Object.entries(headers)
    .map(([name, value]) => `${name}: ${value}\r\n`)
    .join('');

/** Reads header lines, with the names in lower case. It skips a line that is no header, such as a status line. */
export const parseHeaderLines = (text: string): Record<string, string | undefined> => {
  const headers: Record<string, string> = Object.create(null);
  for (const line of text.split('\r\n')) {
    const colon = line.indexOf(':');
    if (colon > 0) headers[line.slice(0, colon).toLowerCase()] = line.slice(colon + 1).trim();
  }
  return headers;
};
