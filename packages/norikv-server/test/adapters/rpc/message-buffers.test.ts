// A message's buffer is reused only after it has been returned.
import { expect, test } from 'vitest';
import { MessageBuffers } from '../../../src/adapters/rpc/message-buffers.js';

const KIB = 1024;

test('a buffer is exclusive until it is returned', () => {
  const buffers = new MessageBuffers();
  const first = buffers.take(64 * KIB).fill(1);
  const second = buffers.take(5 * KIB).fill(2);
  expect([first.length, second.length]).toEqual([64 * KIB, 5 * KIB]);
  expect(second.buffer).not.toBe(first.buffer);
  expect(new Set(first)).toEqual(new Set([1]));
  buffers.give(first);
  expect(buffers.take(100 * KIB).buffer).toBe(first.buffer);
  expect(buffers.take(100 * KIB).buffer).not.toBe(first.buffer);
});

test('small and very large buffers are not pooled', () => {
  const buffers = new MessageBuffers();
  for (const length of [0, 100, 1024 * KIB]) {
    const message = buffers.take(length);
    expect(message.length).toBe(length);
    buffers.give(message);
    expect(buffers.take(64 * KIB).buffer).not.toBe(message.buffer);
  }
});
