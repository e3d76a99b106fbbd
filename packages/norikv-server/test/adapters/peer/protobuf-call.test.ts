import { expect, test, vi } from 'vitest';
import { type ProtobufHandlers, protobufCaller, protobufHandler } from '../../../src/adapters/peer/protobuf-call.js';
import { PEER_CALLS } from '../../../src/domain/peer-calls/call-table.js';
import type { PeerCalls } from '../../../src/ports/peer-calls.js';

const CALL = PEER_CALLS.backupRelay;
type Handlers = ProtobufHandlers<typeof CALL.service>;

const requestOf = (rpc: string, ...message: number[]): Uint8Array =>
  Uint8Array.of(rpc.length, ...new TextEncoder().encode(rpc), ...message);

test('sends the name of the RPC before its message, and decodes the response', async () => {
  const readSnapshot = vi.fn<Handlers['readSnapshot']>(async () => ({ data: Uint8Array.of(7) }));
  const handler = protobufHandler(CALL, { readSnapshot } as unknown as Handlers, 'Unknown.');
  const call = vi.fn<PeerCalls['call']>((_nodeId, _method, body) => handler(body));
  const caller = protobufCaller(CALL, { reachable: () => ['n2'], call });
  const response = await caller('n2', 'readSnapshot', { session: 's' }, 500);
  // Field 2, of one byte.
  expect(call.mock.calls).toEqual([['n2', 10, requestOf('ReadSnapshot', 0x12, 1, 0x73), 500]]);
  expect(readSnapshot.mock.calls).toMatchObject([[{ session: 's' }]]);
  expect(response.data).toEqual(Uint8Array.of(7));
});

test('refuses an RPC of a newer release, and a truncated message, before any handler runs', async () => {
  const readSnapshot = vi.fn();
  const handler = protobufHandler(CALL, { readSnapshot } as unknown as Handlers, 'Unknown.');
  await expect(handler(requestOf('ReadMore'))).rejects.toMatchObject({ code: 'UNIMPLEMENTED', message: 'Unknown.' });
  await expect(handler(requestOf('ReadSnapshot', 0x12, 5, 0x73))).rejects.toThrow(/EOF/);
  expect(readSnapshot).not.toHaveBeenCalled();
});
