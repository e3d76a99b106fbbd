import { MESSAGE_PREFIX_BYTES, ResultFrameBuilder } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { Operation, STATE } from '../../src/operation.js';
import { getRow, txnRow } from '../../src/requests.js';
import { FrameReader } from '../../src/transport/frame-reader.js';
import { InFlight } from '../../src/transport/in-flight.js';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);

test.each([true, false])('a get does not receive the result of an abandoned transaction (writes: %s)', (isWrite) => {
  const abandoned = new Operation(txnRow(bytes('a'), bytes('request'), isWrite));
  const get = new Operation(getRow('b'));
  const inFlight = new InFlight();
  for (const [at, operation] of [abandoned, get].entries()) {
    inFlight.add(Object.assign(operation, { id: at + 1, state: STATE.sent }));
  }
  inFlight.abandon(abandoned);
  const frame = new ResultFrameBuilder();
  frame.value(abandoned.id, bytes('result of the transaction'), 0, 0);
  frame.value(get.id, bytes('value of b'), 1, 7);

  const results: unknown[] = [];
  const collect = (_operation: Operation, result: unknown): void => void results.push(result);
  const reader = new FrameReader(inFlight, { succeeded: collect, failed: collect });
  reader.read(frame.take().subarray(MESSAGE_PREFIX_BYTES), 0);

  expect(results).toMatchObject([{ value: bytes('value of b'), version: { term: 1, index: 7 } }]);
});
