import { expect, test, vi } from 'vitest';
import { txnViewCodec, viewCaller, viewHandler } from '../../../src/adapters/peer/view-calls.js';
import { NotYetAdmitted } from '../../../src/domain/node-error.js';

test('the view of a transaction keeps its bytes', () => {
  const place = { queue: 5, permit: 6, owner: 'n1' };
  const view = { baselines: [{ member: 'n1', anchor: 1, seq: 2, serial: 4 }], place };
  const golden = '0a1f0a026e3111000000000000f03f19000000000000004021000000000000104015050000001806';
  expect(Buffer.from(txnViewCodec.encode(view)).toString('hex')).toBe(golden);
  expect(txnViewCodec.decode(Buffer.from(golden, 'hex'))).toMatchObject(view);
});

test('a request for a permit keeps its pool between members, and its refusal keeps the delay', async () => {
  const enter = vi.fn().mockResolvedValueOnce(7).mockRejectedValueOnce(new NotYetAdmitted(30));
  const handle = viewHandler({ enter });
  const owner = viewCaller({ call: (_member, _method, body) => handle(body) })('n2');
  const requests = [undefined, 'retrying'].map((pool) => ({ queue: 5, run: 2, pool, timeoutMs: 100 }));
  expect(await owner.enter(requests[0])).toBe(7);
  const refusal = await owner.enter(requests[1]).catch((error) => error);
  expect([refusal instanceof NotYetAdmitted, refusal.retryAfterMs]).toEqual([true, 30]);
  expect(enter.mock.calls.flat()).toEqual(requests);
});
