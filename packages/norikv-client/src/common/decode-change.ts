import type { NoriError } from './errors.js';
import type { Format } from './types.js';
import { decodeKeyed, invalidKey, toText } from './values.js';
import type { Change, InvalidChange } from './watch-types.js';

/**
 * Decodes a change's key and value. Failing the watch at an invalid one would also fail every resume, and omitting it
 * would go unnoticed. So the change is delivered with `invalid`, and reading what could not be decoded throws.
 */
export const decodeChange = (change: Change, format: Format | undefined): object => {
  try {
    return decodeKeyed(change, format);
  } catch (cause) {
    const error = invalidKey(`${(cause as NoriError).message}, or check change.invalid first`, change.key);
    const invalid: InvalidChange = { error, key: change.key, value: change.value };
    const key = toText(change.key);
    const decoded = { ...change, key, invalid };
    const get = (): never => {
      throw error;
    };
    if (key === undefined) Object.defineProperty(decoded, 'key', { get });
    if (change.kind === 'put') Object.defineProperty(decoded, 'value', { get });
    return decoded;
  }
};
