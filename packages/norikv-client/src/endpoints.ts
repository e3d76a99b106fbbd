// Parses the `endpoints` option of the Node client.
import { isIPv6 } from 'node:net';
import { PORTS } from 'norikv-protocol';
import { addressOf, endpointText, parseEndpointList } from './common/address.js';
import { invalidArgument } from './common/errors.js';

const EXAMPLE = `127.0.0.1:${PORTS.client}`;

/** Suggests a valid endpoint for a URL with extra parts, or for an IPv6 address without brackets. */
const suggestEndpoint = (text: string): string => {
  const host = text
    .replace(/^[a-z][a-z0-9+.-]*:?\/\//i, '')
    .replace(/[/?#].*$/s, '')
    .replace(/^.*@/s, '');
  const address = addressOf(isIPv6(host) ? `[${host}]` : host);
  if (address === undefined) return `an address like ${EXAMPLE}, or several separated by commas`;
  return /^https:/i.test(text) ? `https://${address}` : address;
};

/**
 * Returns the distinct addresses as `host:port`, and the scheme of those that are URLs.
 *
 * @throws NoriError `INVALID_ARGUMENT`
 */
export const parseEndpoints = (
  endpoints: unknown,
): { readonly addresses: readonly string[]; readonly scheme: 'http' | 'https' | undefined } => {
  const schemes = new Set<'http' | 'https'>();
  const parse = (text: string): string => {
    const url = /^http(s?):\/\/([^/]*)\/?$/i.exec(text);
    if (url !== null) schemes.add(url[1] === '' ? 'http' : 'https');
    const address = addressOf(url?.[2] ?? text);
    if (address !== undefined) return address;
    throw invalidArgument(`endpoints: ${endpointText(text)} is not host:port; use ${suggestEndpoint(text)}`);
  };
  const addresses = parseEndpointList(endpoints, parse, EXAMPLE);
  if (schemes.size > 1) throw invalidArgument('endpoints has both http:// and https://; use one scheme for all nodes');
  return { addresses, scheme: [...schemes][0] };
};
