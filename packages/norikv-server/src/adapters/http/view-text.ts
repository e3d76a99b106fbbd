// Views in URLs and JSON: base64url without padding.
import { malformedView } from '../../domain/kv/view.js';
import { NodeError } from '../../domain/node-error.js';

export const formatView = (view: Uint8Array): string => Buffer.from(view).toString('base64url');

/**
 * An empty or null view is refused. It comes from an unset variable, and ignoring it would read current data.
 * @throws NodeError `INVALID_ARGUMENT`
 */
export const parseView = (given: unknown): Uint8Array | undefined => {
  if (given === undefined) return undefined;
  if (given === '') throw new NodeError('INVALID_ARGUMENT', 'view is empty: pass the one that POST /view has returned');
  if (typeof given !== 'string' || !/^[\w+/-]{2,}={0,2}$/.test(given)) throw malformedView();
  return new Uint8Array(Buffer.from(given, 'base64url'));
};
