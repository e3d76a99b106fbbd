import fc from 'fast-check';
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

test('no order of pushes, Raft frames and reconnections strands a frame or leaves the connection corked', async () => {
  const step = fc.constantFrom('lone', 'busy', 'raft', 'reconnect', 'fill', 'empty', 'turn');
  await fc.assert(
    fc.asyncProperty(fc.array(step, { maxLength: 30 }), async (steps) => {
      const clock = new VirtualClock();
      let [isFull, isCorked, unsent] = [false, false, 0];
      const cork = () => {
        isCorked = true;
        return () => {
          isCorked = false;
        };
      };
      const outbox = new CallOutbox({ send: () => !isFull, queuedBytes: () => 0, cork }, 'n2', 'control', clock);
      outbox.open();
      for (const each of steps) {
        if (each === 'lone' || each === 'busy') {
          unsent++;
          outbox.push({ frame: Uint8Array.of(1), isWanted: () => true, onSent: () => unsent-- }, each === 'busy');
        } else if (each === 'raft') outbox.sendRaftFrame(Uint8Array.of(9));
        else if (each === 'turn') await clock.advanceAsync(0);
        else if (each === 'reconnect') {
          outbox.close();
          unsent = 0;
          outbox.open();
        } else isFull = each === 'fill';
        expect(isCorked).toBe(false);
      }
      isFull = false;
      // The longest interval of its poll.
      await clock.advanceAsync(steps.includes('fill') ? 32 : 0);
      expect([unsent, outbox.heldBytes, isCorked]).toEqual([0, 0, false]);
    }),
  );
});
