import { expect, test } from 'vitest';
import { Operation } from '../src/operation.js';
import { deleteRow } from '../src/requests.js';

test.each([0, 33, 200, 258, undefined])('a row of the unknown kind %s is refused before it reaches a frame', (kind) => {
  const known = deleteRow('k', undefined);
  const unknown = { ...known, kind };
  const refusal = expect.objectContaining({
    code: 'INVALID_ARGUMENT',
    message: expect.stringContaining(`Unknown operation kind ${kind}`),
  });
  expect(() => new Operation(unknown)).toThrow(refusal);
  expect(() => new Operation(known, 0, [known, unknown])).toThrow(refusal);
});
