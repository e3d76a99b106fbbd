// Parses and formats `host:port` addresses. IPv6 hosts are in brackets.
import { SwimError, shown } from './errors.js';

export interface HostPort {
  /** Without brackets. */
  readonly host: string;
  readonly port: number;
}

const PATTERN = /^(?:\[([^[\]]+)\]|([^[\]:]+)):(\d{1,5})$/;

/**
 * Parses `host:port` or `[v6]:port`.
 * @param what the name to use in the error message
 * @throws SwimError SWIM_INVALID_OPTION
 */
export function parseHostPort(text: string, what: string): HostPort {
  const [, bracketed, plain, digits] = PATTERN.exec(String(text)) ?? [];
  const host = bracketed ?? plain;
  const port = Number(digits);
  if (host === undefined || port > 65_535) {
    const wanted = 'must be host:port, with an IPv6 address in brackets and a port up to 65535';
    throw new SwimError('SWIM_INVALID_OPTION', `${what} ${wanted}, not ${shown(text)}.`);
  }
  return { host, port };
}

/** The inverse of {@link parseHostPort}. */
export function formatHostPort(host: string, port: number): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Whether a host is this machine's loopback. Other names than `localhost` may resolve to anything. */
export function isLoopback(host: string): boolean {
  return /^(localhost|::1|0:0:0:0:0:0:0:1|(::ffff:)?127(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3})$/i.test(host);
}

/** For a node that does not encrypt. @throws SwimError SWIM_INVALID_OPTION unless `address` is on loopback */
export function requireLoopback(address: string, what: string): void {
  if (isLoopback(parseHostPort(address, what).host)) return;
  const problem = `${what} is ${address}, which is beyond loopback, where anyone could read and forge plaintext gossip`;
  const remedy = 'Pass keys and require encryption, or accept the risk with insecure: true';
  throw new SwimError('SWIM_INVALID_OPTION', `${problem}. ${remedy}.`);
}
