import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { linkedController } from '../../../src/core/time/waiting.js';

test.each(['first', 'second', 'linked'])(
  'aborting the %s controller passes on the reason and leaves no listener',
  (name) => {
    const [first, second] = [new AbortController(), new AbortController()];
    const linked = linkedController(first.signal, undefined, second.signal);
    expect(linked.signal.aborted).toBe(false);
    ({ first, second, linked })[name].abort('why');
    expect(linked.signal.reason).toBe('why');
    expect([first, second].flatMap(({ signal }) => getEventListeners(signal, 'abort'))).toEqual([]);
  },
);

test('a signal that is already aborted leaves no listener on the others', () => {
  const { signal } = new AbortController();
  expect(linkedController(signal, AbortSignal.abort('why'), signal).signal.reason).toBe('why');
  expect(getEventListeners(signal, 'abort')).toEqual([]);
});
