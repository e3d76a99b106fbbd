import { expect, test } from 'vitest';
import { txnViewCodec } from '../../../src/adapters/peer/view-calls.js';

test('the view of a transaction keeps its bytes', () => {
  const view = { baselines: [{ member: 'n1', anchor: 1, seq: 2, serial: 4 }], turn: { queue: 5, permit: 6 } };
  const golden = '0a1f0a026e3111000000000000f03f19000000000000004021000000000000104015050000001806';
  expect(Buffer.from(txnViewCodec.encode(view)).toString('hex')).toBe(golden);
  expect(txnViewCodec.decode(Buffer.from(golden, 'hex'))).toMatchObject(view);
});
