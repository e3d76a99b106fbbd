import { expect, test } from 'vitest';
import { memoryEnvironment } from '../../../src/adapters/process/memory-options.js';

const SMALL = 512 * 2 ** 20;

test("a small container gets one arena, also in the image, but keeps the user's tunables", () => {
  const image = memoryEnvironment({});
  const small = memoryEnvironment(image, SMALL);
  expect(small.GLIBC_TUNABLES).toContain('arena_max=1');
  expect(memoryEnvironment(image, 4 * SMALL)).toEqual(image);
  expect(memoryEnvironment({ GLIBC_TUNABLES: '' }, SMALL)).toEqual({ GLIBC_TUNABLES: '' });
  // The launcher would otherwise execute itself without end.
  expect(memoryEnvironment(small, SMALL)).toEqual(small);
});
