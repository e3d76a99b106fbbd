// Endpoint parsing shared by the Node and web clients.
import { PORTS } from 'norikv-protocol';
import { invalidArgument, valueText } from './errors.js';

/** The address of a node, as a string or a `URL`. The `endpoints` option describes the accepted forms. */
export type Endpoint = string | { readonly href: string };

/** Returns undefined if the endpoint is neither a string nor a URL. */
const textOf = (endpoint: unknown): string | undefined => {
  const text = typeof endpoint === 'string' ? endpoint : (endpoint as { href?: unknown } | null | undefined)?.href;
  return typeof text === 'string' ? text : undefined;
};

/** Normalizes `host` or `host:port` to `host:port`. Returns undefined for anything else. */
export const addressOf = (text: string): string | undefined => {
  const match = /^(\[[0-9a-f:.%]+\]|[^\s:;[\]/@?#]+)(?::(\d{1,5}))?$/i.exec(text);
  const port = Number(match?.[2] ?? PORTS.client);
  return match === null || port < 1 || port > 65_535 ? undefined : `${match[1]!.toLowerCase()}:${port}`;
};

/** The host of `host:port`, without the brackets of an IPv6 address. */
export const hostOf = (address: string): string => address.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');

/** Whether a host is certainly this machine. Other names may resolve to it, but that can change. */
export const isLoopback = (host: string): boolean =>
  /^(localhost|(::ffff:)?127(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3}|::1|\[::1\])$/.test(host);

/** Formats an endpoint for a message, without the user and password of a URL. */
export const endpointText = (text: string): string => valueText(text.replace(/[^/]*@/, '…@'));

/**
 * Parses the `endpoints` option into a list of distinct addresses.
 *
 * @throws NoriError `INVALID_ARGUMENT`, with `example` in the message
 */
export const parseEndpointList = (
  endpoints: unknown,
  parse: (text: string) => string,
  example: string,
): readonly string[] => {
  const list: unknown[] = Array.isArray(endpoints) ? endpoints : [endpoints];
  const texts = list.flatMap((each) => {
    const text = textOf(each);
    if (text !== undefined) return text.split(',').flatMap((part) => part.trim() || []);
    throw invalidArgument(
      `endpoints must be a string like '${example}' or an array of them, not ${valueText(endpoints)}`,
    );
  });
  if (texts.length === 0) throw invalidArgument(`endpoints is empty; pass at least one address, like '${example}'`);
  return Object.freeze([...new Set(texts.map(parse))]);
};
