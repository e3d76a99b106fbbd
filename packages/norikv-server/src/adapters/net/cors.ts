// CORS for the origins that `HostPolicy` allows.
import type { ServerResponse } from 'node:http';
import type { Http2ServerResponse } from 'node:http2';
import type { HostPolicy } from './host-policy.js';

/** The response headers that scripts may read, besides the safelisted ones. */
const EXPOSED =
  'norikv-version, etag, link, retry-after, www-authenticate, norikv-cluster-id, norikv-expires-at-ms, ' +
  'grpc-status, grpc-message, grpc-status-details-bin, allow, content-encoding, norikv-quorum, norikv-revision';
/** How long a browser may cache a preflight. Chromium allows no more. */
const MAX_AGE_S = 7200;

/** Adds the CORS headers. Returns true if the request was a preflight, which this has responded to. */
export const handleCors = (hosts: HostPolicy, response: ServerResponse | Http2ServerResponse): boolean => {
  if (!hosts.allowsOrigins) return false;
  const { method, headers } = response.req;
  response.setHeader('vary', 'Origin');
  if (headers.origin === undefined || !hosts.isAllowedOrigin(headers.origin)) return false;
  response.setHeader('access-control-allow-origin', headers.origin);
  // For the cookies of a login proxy. This is safe because each origin is listed: the setting takes no wildcard.
  response.setHeader('access-control-allow-credentials', 'true');
  response.setHeader('access-control-expose-headers', EXPOSED);
  const asked = headers['access-control-request-method'];
  if (method !== 'OPTIONS' || asked === undefined) return false;
  // Allow everything here. The actual request is validated, and its error is one that the page can read.
  response.setHeader('access-control-allow-methods', asked);
  response.setHeader('access-control-allow-headers', headers['access-control-request-headers'] ?? '*');
  response.setHeader('access-control-max-age', MAX_AGE_S);
  response.statusCode = 204;
  response.end();
  return true;
};
