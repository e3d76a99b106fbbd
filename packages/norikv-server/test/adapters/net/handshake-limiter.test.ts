import { systemClock } from 'nori-io';
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { HandshakeLimiter } from '../../../src/adapters/net/handshake-limiter.js';

/** Queues `count` handshakes that never end by themselves. */
const queued = (count: number) => {
  const timers = new VirtualClock();
  const turns: (() => void)[] = [];
  const queue = new HandshakeLimiter({
    ...systemClock,
    setTimer: (delayMs, fn) => timers.setTimer(delayMs, fn),
    nextTurn: (fn) => turns.push(fn),
  });
  const started: number[] = [];
  const ends = Array.from({ length: count }, (_, at) => queue.add(() => started.push(at)));
  const turn = () => turns.shift()?.();
  const settle = () => {
    while (turns.length > 0) turn();
  };
  return { queue, timers, started, ends, turn, settle };
};

test('starts a few handshakes per event loop iteration, in order, skipping those that ended while waiting', () => {
  const { started, ends, turn } = queued(1000);
  ends[1]!();
  expect(started).toEqual([]);
  turn();
  expect(started).toEqual([0, 2, 3, 4]);
  turn();
  expect(started).toHaveLength(8);
});

test('keeps 128 active, and frees one place for each that ends', () => {
  const { started, ends, settle } = queued(1000);
  settle();
  expect(started).toHaveLength(128);
  ends[0]!();
  ends[0]!();
  settle();
  expect(started).toHaveLength(129);
});

test('lets stalled handshakes hold up the others for a second, and frees their places only once', () => {
  const { started, ends, settle, timers } = queued(1000);
  settle();
  timers.advance(1000);
  settle();
  expect(started).toHaveLength(256);
  for (const end of ends.slice(0, 128)) end();
  settle();
  expect(started).toHaveLength(256);
});

test('passes plaintext connections at once, except in a storm, which it admits in order', () => {
  const { queue, started, turn, settle } = queued(0);
  const pass = (at: number) => queue.pass(() => started.push(at));
  for (let at = 0; at < 999; at++) pass(at);
  expect(started).toHaveLength(4);
  turn();
  pass(999);
  turn();
  expect(started).toHaveLength(8);
  settle();
  pass(1000);
  expect(started).toEqual([...new Array(1001).keys()]);
});
