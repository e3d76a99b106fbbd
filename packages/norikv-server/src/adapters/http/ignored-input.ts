// Refuses the headers and bodies that a route would ignore, because they may hold a condition, a TTL or a prefix.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { invalid } from '../../core/requests/validation.js';
import { excerpt } from '../../domain/excerpt.js';
import { announcedLength } from './read-body.js';
import { type RouteContext, readRouteBody } from './route-context.js';

/** Enough to read a chunked body that was sent by mistake, and to explain that. */
const STRAY_BODY_BYTES_MAX = 64 * 1024;

/**
 * The headers that would change what a write does: conditions, this API's response headers, expiry, deduplication,
 * ranges, dry runs and method overrides. Other unknown headers must pass, because proxies and HTTP clients add their
 * own.
 */
const WRITE_HEADER =
  /^(x-)?(if(?!rame)|only-?if|norikv|expect.|expir|idempoten|(etag|cas|nx|(content-)?range)$)|(match|method-override|dry-?run)$|\bttl\b/;

/** In Cache-Control. Browsers send `max-age=0` on their own. */
const LIFETIME = /max-?age="?0*[1-9]/i;

/**
 * For a write.
 * @param refusal the message for If-Match and If-None-Match. Undefined if the route evaluates them
 * @throws NodeError `INVALID_ARGUMENT`
 */
export const refuseIgnoredHeaders = ({ headers }: IncomingMessage, refusal?: string): void => {
  for (const name in headers) {
    if (name === 'if-match' || name === 'if-none-match') {
      if (refusal !== undefined) throw invalid(refusal);
      // No version has these tags, so the write would always be applied.
      if (name === 'if-none-match' && /^"\*?"$/.test(headers[name]!))
        throw invalid('If-None-Match takes a quoted version, or * without quotes');
    } else if (WRITE_HEADER.test(name) || (name === 'cache-control' && LIFETIME.test(headers[name]!))) {
      throw invalid(
        `The header ${excerpt(name)} is not supported, and nothing was written. Remove it. ` +
          'A key takes its condition as if_version, if_absent, If-Match or If-None-Match, and its TTL as ttl_ms',
      );
    }
  }
};

/** For a request that takes only a query. @throws what `sendFailure` responds to */
export const refuseBody = async (response: ServerResponse, context: RouteContext): Promise<void> => {
  if ('prefix' in response.req.headers) throw invalid('Prefix is no header: pass prefix in the query');
  const hasBody =
    response.req.headers['transfer-encoding'] === undefined
      ? announcedLength(response.req) > 0
      : (await readRouteBody(response, 'The body', STRAY_BODY_BYTES_MAX, context)).length > 0;
  if (hasBody) throw invalid('This request takes no body, and was not applied: pass its parameters in the query');
};
