import { isIPv6 } from 'node:net';
import { PORTS } from 'norikv-protocol';
import { addressOf, parseEndpointList } from './shared/address.js';
import { invalidArgument, valueText } from './shared/errors.js';

const EXAMPLE = `127.0.0.1:${PORTS.client}`;

/** Suggests a valid endpoint for a URL with extra parts, or for an IPv6 address without brackets. */
const suggestEndpoint = (text: string): string => {
  const host = text
    .replace(/^[a-z][a-z0-9+.-]*:?\/\//i, '')
    .replace(/[/?#].*$/s, '')
    .replace(/^.*@/s, '');
  return addressOf(isIPv6(host) ? `[${host}]` : host) ?? `an address like ${EXAMPLE}, or several separated by commas`;
};

const parseEndpoint = (text: string): string => {
  const address = addressOf(text.replace(/^http:\/\/([^/]*)\/?$/i, '$1'));
  if (address !== undefined) return address;
  const wrong = /^https:/i.test(text) ? 'requires TLS, which nodes do not support' : 'is not host:port';
  throw invalidArgument(`endpoints: ${valueText(text)} ${wrong}; use ${suggestEndpoint(text)}`);
};

export const parseEndpoints = (endpoints: unknown): readonly string[] =>
  parseEndpointList(endpoints, parseEndpoint, EXAMPLE);
