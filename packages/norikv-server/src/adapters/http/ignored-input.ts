// Refuses the headers and bodies that a route would ignore, because they may hold a condition, a TTL or a prefix.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { invalid } from '../../core/requests/validation.js';
import { excerpt } from '../../domain/excerpt.js';
import { announcedLength } from './read-body.js';
import { type RouteContext, readRouteBody } from './route-context.js';

/** Enough to read a body that was sent by mistake, and to explain that. */
const STRAY_BODY_BYTES_MAX = 64 * 1024;

/** What some HTTP libraries send for a request without data. */
const EMPTY_BODY = /^\s*(\{\s*\}|null)?\s*$/;

/** A header's name without `X-` and punctuation. */
const plainName = (name: string): string => name.toLowerCase().replace(/^x-|[-_]/g, '');

/** The headers whose loss would change what a write does. Any other must pass, because proxies and libraries add theirs. */
const WRITE_HEADERS: ReadonlySet<string> = new Set(
  [
    // Conditions. The first two are evaluated only in this spelling.
    'If-Match',
    'If-None-Match',
    'If-Not-Match',
    'If-Unmodified-Since',
    'If',
    'ETag',
    // This API's parameters.
    'If-Version',
    'If-Absent',
    'TTL-Ms',
    'Keep-TTL',
    // A retry would be applied twice.
    'Idempotency-Key',
    // The write would replace or delete what its sender means to keep.
    'Content-Range',
    'HTTP-Method',
    'HTTP-Method-Override',
    'Method-Override',
    'Dry-Run',
  ].map(plainName),
);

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
    } else if (WRITE_HEADERS.has(plainName(name)) || name.startsWith('norikv-')) {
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
  const length = announcedLength(response.req);
  if (response.req.headers['transfer-encoding'] === undefined && !(length > 0)) return;
  const isEmpty =
    !(length > STRAY_BODY_BYTES_MAX) &&
    EMPTY_BODY.test(new TextDecoder().decode(await readRouteBody(response, 'The body', STRAY_BODY_BYTES_MAX, context)));
  if (!isEmpty) throw invalid('This request takes no body, and was not applied: pass its parameters in the query');
};
