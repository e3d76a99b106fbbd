import { expect, test } from 'vitest';
import { nameOf } from '../../../src/domain/txn/step.js';

test('different attempts have different names, also at the limits of a numeric name', () => {
  const numbers = [0, 1, 2 ** 11 - 1, 2 ** 11, 2 ** 22, 2 ** 31 - 1, 2 ** 31, 2 ** 40];
  const attempts = [1, 1024].flatMap((home) =>
    numbers.flatMap((term) => numbers.map((counter) => ({ home, term, counter }))),
  );
  expect(new Set(attempts.map(nameOf)).size).toBe(attempts.length);
});
