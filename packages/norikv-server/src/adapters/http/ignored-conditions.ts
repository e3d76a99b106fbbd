// Refuses a write whose condition the route would ignore, because it would then be applied unconditionally.
import type { IncomingMessage, ServerResponse } from 'node:http';
import { intendedOption, OTHER_CONDITION } from 'nori-observe/option-names';
import { excerpt } from '../../domain/excerpt.js';
import { NodeError } from '../../domain/node-error.js';
import { type RouteContext, readRouteBody } from './route-context.js';

/** Enough to read a body that was sent by mistake, and to explain that. */
export const STRAY_BODY_BYTES_MAX = 64 * 1024;

/** Those of RFC 9110, which tells a server without modification dates or ranges to ignore the last three. */
const STANDARD_HEADER = /^if-(match|none-match|modified-since|unmodified-since|range)$/;

const HEADER_PREFIX = /^(x-)?(norikv-)?(?=if)/;
/** The name of a field in JSON or in a form. */
const FIELD = /(?:^|[{,&])\s*"?([\w-]{1,64})"?\s*[:=]/g;
const FIELDS_MAX = 64;

const isCondition = (name: string): boolean =>
  intendedOption(name, ['ifAbsent', 'ifVersion', OTHER_CONDITION], () => undefined) !== undefined;

const invalid = (message: string): NodeError => new NodeError('INVALID_ARGUMENT', message);

export const hasBody = ({ headers }: IncomingMessage): boolean =>
  Number(headers['content-length']) > 0 || headers['transfer-encoding'] !== undefined;

/**
 * @param refusal the message for If-Match and If-None-Match. Undefined if the route evaluates them
 * @throws NodeError `INVALID_ARGUMENT`, also for a header such as If-Version
 */
export const refuseConditionHeaders = ({ headers }: IncomingMessage, refusal?: string): void => {
  for (const name in headers) {
    if (!HEADER_PREFIX.test(name)) continue;
    if (STANDARD_HEADER.test(name)) {
      if (refusal !== undefined && name.endsWith('-match')) throw invalid(refusal);
    } else if (isCondition(name.replace(HEADER_PREFIX, '').slice(0, 64)))
      throw invalid(`The header ${excerpt(name)} is no condition: ${refusal ?? 'use If-Match or If-None-Match'}`);
  }
};

/** For a delete without a condition. Some programs send a body with every request, so any other is ignored. */
export const refuseConditionInBody = async (response: ServerResponse, context: RouteContext): Promise<void> => {
  if (Number(response.req.headers['content-length']) > STRAY_BODY_BYTES_MAX) return;
  const text = Buffer.from(await readRouteBody(response, 'The body', STRAY_BODY_BYTES_MAX, context)).toString('latin1');
  const names = new Set(Array.from(text.matchAll(FIELD), ([, name]) => name!));
  if (/^"?\d+\.\d+"?$/.test(text.trim()) || [...names].slice(0, FIELDS_MAX).some(isCondition))
    throw invalid('A delete ignores its body: pass if_version in the query');
};
