// Replacements for globals that CommonJS environments such as jest with jsdom lack, taken from Node's own modules. The
// build injects those that a module uses.
import { deserialize, serialize } from 'node:v8';

export { webcrypto as crypto } from 'node:crypto';
export { performance } from 'node:perf_hooks';
export { clearImmediate, setImmediate } from 'node:timers';
export { TextDecoder, TextEncoder } from 'node:util';

export const structuredClone = (value) => deserialize(serialize(value));
