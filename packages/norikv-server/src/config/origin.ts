// Parses web origins, which users often copy from an address bar, into the form that browsers send.

/** `URL.origin` is "null" for unknown schemes, such as those of desktop apps. */
const originOf = ({ origin, protocol, host }: URL): string =>
  origin === 'null' ? `${protocol}//${host.toLowerCase()}` : origin;

/** Explains why `text` is not an acceptable origin. Returns undefined if it is one. */
export const originProblem = (text: string): string | undefined => {
  if (text.includes('*')) return 'a wildcard would let any web page read and change all keys; list each origin';
  if (text.toLowerCase() === 'null') return 'pages of any site can have this origin; serve yours over HTTP';
  if (!text.includes('://')) return `the scheme is missing; use https://${text} or http://${text}`;
  const url = URL.canParse(text) ? new URL(text) : undefined;
  if (url === undefined || url.host === '') return 'it is not a URL; use the form https://app.example';
  const isBare = url.pathname.length <= 1 && url.search + url.hash + url.username + url.password === '';
  return isBare ? undefined : `an origin has only a scheme, host and port; use ${originOf(url)}`;
};

/** Returns the canonical origin, or undefined if `text` is not one. */
export const parseOrigin = (text: string): string | undefined =>
  originProblem(text) === undefined ? originOf(new URL(text)) : undefined;
