// Refuses a write whose condition the route would ignore, because it would then be applied unconditionally.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { excerpt } from '../../domain/excerpt.js';
import { NodeError } from '../../domain/node-error.js';
import { type RouteContext, readRouteBody } from './route-context.js';

/** Enough to read a body that was sent by mistake, and to explain that. */
export const STRAY_BODY_BYTES_MAX = 64 * 1024;

/** Those of RFC 9110, which tells a server without modification dates or ranges to ignore the last three. */
const STANDARD_HEADER = /^if-(match|none-match|modified-since|unmodified-since|range)$/;

const invalid = (message: string): NodeError => new NodeError('INVALID_ARGUMENT', message);

export const hasBody = ({ headers }: IncomingMessage): boolean =>
  Number(headers['content-length']) > 0 || headers['transfer-encoding'] !== undefined;

/**
 * @param refusal the message for If-Match and If-None-Match. Undefined if the route evaluates them
 * @throws NodeError `INVALID_ARGUMENT`, also for a header such as If-Version
 */
export const refuseConditionHeaders = ({ headers }: IncomingMessage, refusal?: string): void => {
  for (const name in headers) {
    if (!name.startsWith('if-')) continue;
    if (!STANDARD_HEADER.test(name))
      throw invalid(`The header ${excerpt(name)} is no condition: ${refusal ?? 'use If-Match or If-None-Match'}`);
    if (refusal !== undefined && name.endsWith('-match')) throw invalid(refusal);
  }
};

/** Some HTTP clients send `{}` with every request, so other bodies are ignored. @throws NodeError */
export const refuseConditionInBody = async (response: ServerResponse, context: RouteContext): Promise<void> => {
  const body = await readRouteBody(response, 'The body', STRAY_BODY_BYTES_MAX, context);
  if (/\bif[_-]?(version|match)|expected_?version/i.test(Buffer.from(body).toString('latin1')))
    throw invalid('A delete ignores its body: pass if_version in the query');
};
