import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { CallOutbox } from '../../../src/adapters/peer/call-outbox.js';

/** An open outbox, and the first bytes of the frames in each write of its connection. */
const open = () => {
  const clock = new VirtualClock();
  const writes: number[][] = [];
  let corked: number[] | undefined;
  const connections = {
    send: (_to, _lane, [byte]) => (corked?.push(byte) ?? writes.push([byte])) > 0,
    queuedBytes: () => 0,
    cork: () => {
      corked ??= [];
      return () => {
        writes.push(corked!);
        corked = undefined;
      };
    },
  };
  const outbox = new CallOutbox(connections, 'n2', 'control', clock);
  outbox.open();
  const push = (byte: number, isBusy: boolean) =>
    outbox.push({ frame: Uint8Array.of(byte), isWanted: () => true }, isBusy);
  return { clock, writes, outbox, push };
};

test('the frame of a lone call is written at once', () => {
  const { writes, push } = open();
  push(1, false);
  expect(writes).toEqual([[1]]);
});

test('the frames of a busy iteration share one write, with a Raft frame if there is one', async () => {
  const { clock, writes, outbox, push } = open();
  push(1, true);
  push(2, false);
  outbox.sendRaftFrame(Uint8Array.of(9));
  push(3, true);
  push(4, true);
  expect(writes).toEqual([[9, 1, 2]]);
  await clock.advanceAsync(0);
  expect(writes.at(-1)).toEqual([3, 4]);
});
