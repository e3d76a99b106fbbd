// Refuses a write whose condition the route would ignore, because it would then be applied unconditionally.
import type { IncomingMessage, ServerResponse } from 'node:http';
import {
  intendedOption,
  isSwitchedOff,
  isWithinEdits,
  OTHER_CONDITION,
  PLAINLY_CONDITION,
  plainName,
} from 'nori-observe/option-names';
import { excerpt } from '../../domain/excerpt.js';
import { NodeError } from '../../domain/node-error.js';
import { BodyTooLarge } from './read-body.js';
import { type RouteContext, readRouteBody } from './route-context.js';

/** Enough to read a body that was sent by mistake, and to explain that. */
export const STRAY_BODY_BYTES_MAX = 64 * 1024;

/** Those of RFC 9110, which tells a server without modification dates or ranges to ignore the last three. */
const STANDARD_HEADER = /^if-(match|none-match|modified-since|unmodified-since|range)$/;

const HEADER_PREFIX = /^(x-)?(norikv-)?(?=if)/;
/** `ETag` and `Norikv-Version` are not among them, because a program that copies keys may send a response's headers. */
const FOREIGN_HEADER = /^(x-)?(norikv-)?(expect(ed)?[-_]?(version|revision|etag)$|only[-_]?if|nx$|cas$)/;
const NAME_LENGTH_MAX = 64;
const FIELDS_MAX = 64;
/** In a body that is no JSON object: a bare version, or the name of a condition, as in a form. */
const CONDITION_TEXT = /^"?\d+\.\d+"?$|\bif[_-]?(version|match)\b|(^|[?&])(cas|version)[=[]/i;

const VERSION_TEXT = /^"?\d+\.\d+"?$/;

const isCondition = (name: string): boolean =>
  intendedOption(name.slice(0, NAME_LENGTH_MAX), ['ifAbsent', 'ifVersion', OTHER_CONDITION], () => undefined) !==
  undefined;

const isConditionHeader = (name: string): boolean => {
  if (FOREIGN_HEADER.test(name)) return true;
  if (HEADER_PREFIX.test(name) && isCondition(name.replace(HEADER_PREFIX, ''))) return true;
  const plain = plainName(name.slice(0, NAME_LENGTH_MAX));
  return isWithinEdits(plain, 'ifmatch', 1) || isWithinEdits(plain, 'ifnonematch', 2);
};

/** Some programs send the record that they delete, whose own fields may be called `version` or `condition`. */
const isConditionField = ([name, value]: [string, unknown]): boolean =>
  isCondition(name) &&
  !isSwitchedOff(name, value, 'ifVersion') &&
  (PLAINLY_CONDITION.test(name) || typeof value === 'object' || VERSION_TEXT.test(String(value)));

const hasConditionField = (fields: unknown): boolean =>
  typeof fields === 'object' &&
  fields !== null &&
  // A version may be passed in place of the fields.
  (('term' in fields && 'index' in fields) || Object.entries(fields).slice(0, FIELDS_MAX).some(isConditionField));

const hasCondition = (body: string): boolean => {
  let fields: Record<string, unknown> | undefined;
  try {
    fields = JSON.parse(body);
  } catch {
    fields = undefined;
  }
  if (typeof fields === 'object' && fields !== null)
    return [fields, fields.options, fields.params, fields.query].some(hasConditionField);
  const form = body.includes('=') ? [...new URLSearchParams(body.trim())] : [];
  return CONDITION_TEXT.test(body.trim()) || form.slice(0, FIELDS_MAX).some(isConditionField);
};

const invalid = (message: string): NodeError => new NodeError('INVALID_ARGUMENT', message);

export const hasBody = ({ headers }: IncomingMessage): boolean =>
  Number(headers['content-length']) > 0 || headers['transfer-encoding'] !== undefined;

/**
 * @param refusal the message for If-Match and If-None-Match. Undefined if the route evaluates them
 * @throws NodeError `INVALID_ARGUMENT`, also for a header such as If-Version
 */
export const refuseConditionHeaders = ({ headers }: IncomingMessage, refusal?: string): void => {
  for (const name in headers) {
    if (STANDARD_HEADER.test(name)) {
      if (refusal !== undefined && name.endsWith('-match')) throw invalid(refusal);
      // No version has this tag, so the write would always be applied.
      if (name === 'if-none-match' && headers[name] === '"*"') throw invalid('If-None-Match takes * without quotes');
    } else if (isConditionHeader(name))
      throw invalid(`The header ${excerpt(name)} is no condition: ${refusal ?? 'use If-Match or If-None-Match'}`);
  }
};

/** For a delete without a version. Some programs send a body with every request, so any other is ignored. */
export const refuseConditionInBody = async (response: ServerResponse, context: RouteContext): Promise<void> => {
  if (Number(response.req.headers['content-length']) > STRAY_BODY_BYTES_MAX) return;
  const body = await readRouteBody(response, 'The body', STRAY_BODY_BYTES_MAX, context).catch((error: unknown) => {
    if (!(error instanceof BodyTooLarge)) throw error;
    response.req.resume();
    return undefined;
  });
  if (body !== undefined && hasCondition(Buffer.from(body).toString()))
    throw invalid('A delete ignores its body: pass if_version in the query');
};
