// Batching of outgoing messages within a Ready cycle.
import { expect, test } from 'vitest';
import type { EchoClock } from '../../../src/multi/lease/echo-clock.js';
import { emptyHeartbeat } from '../../../src/multi/wire/frame-format.js';
import { Outbox } from '../../../src/multi/wire/outbox.js';

test('messages that a synchronous transport causes during a flush are sent too', () => {
  const sent: string[] = [];
  const send = (to: string) => {
    if (sent.push(to) === 1) outbox.addHeartbeat(to, emptyHeartbeat());
    return true;
  };
  const outbox = new Outbox({ send } as never, { now: () => 0 } as EchoClock);
  outbox.addHeartbeat('n2', emptyHeartbeat());
  outbox.flush();
  if (!outbox.isEmpty) outbox.flush();
  expect(sent).toEqual(['n2', 'n2']);
});
