// The relay and the message conversions, with a scripted member.
// cli/remote-source.integration.test.ts covers real nodes.
import { Rng } from 'nori-testkit';
import { LIMITS } from 'norikv-protocol';
import { expect, test, vi } from 'vitest';
import { READ_BYTES_MAX } from '../../../src/adapters/backup/messages.js';
import { relayedMember, serveRelay } from '../../../src/adapters/backup/peer-relay.js';
import { type BackupMember, BackupService } from '../../../src/core/backup/backup-service.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { LogSlice, ReservationResult } from '../../../src/ports/backup.js';

const MIB = 1024 * 1024;
const GROUP = asGroupId(1024);
const LAST = { term: Number.MAX_SAFE_INTEGER, index: Number.MAX_SAFE_INTEGER };
const RANGE = { group: GROUP, afterIndex: 0, through: LAST };
const REFUSALS = (['compacted', 'behind', 'diverged', 'no-replica'] as const).map(
  (reason) => ({ kind: 'refused', reason }) as const,
);

const over = (handler: (body: Uint8Array) => Promise<Uint8Array>): BackupMember =>
  relayedMember({ reachable: () => ['n2'], call: (_nodeId, _method, body) => handler(body) }, 'n2');

/** The methods that are not given are those of a node that is starting. */
const serving = (methods: Partial<BackupMember>) => serveRelay({ ...new BackupService('n2').local, ...methods });

test('preserves every kind of reservation and its result', async () => {
  const results: ReservationResult[] = [
    { kind: 'log', checksum: undefined },
    { kind: 'log', checksum: 0 },
    { kind: 'log', checksum: 2 ** 32 - 1 },
    { kind: 'snapshot', position: LAST, checksum: undefined, approximateBytes: 2 ** 40 },
    { kind: 'snapshot', position: LAST, checksum: 0, approximateBytes: 0 },
    ...REFUSALS,
  ];
  const reserve = vi.fn(async () => results);
  const requests = [undefined, { term: 0, index: 0 }, LAST].map((after) => ({ group: GROUP, after }));
  expect(await over(serving({ reserve })).reserve('s', requests)).toEqual(results);
  expect(reserve.mock.calls).toEqual([['s', requests]]);
});

test('tells empty results from refusals, and an empty fence from none', async () => {
  const slices: LogSlice[] = [{ kind: 'entries', entries: [] }, ...REFUSALS];
  expect(await over(serving({ readLogs: async () => slices })).readLogs('s', [RANGE], 1)).toEqual(slices);
  const read = { group: GROUP, position: LAST, offset: 2 ** 40, bytesMax: 1 };
  for (const data of [undefined, new Uint8Array(0)]) {
    expect(await over(serving({ readSnapshot: async () => data })).readSnapshot('s', read)).toEqual(data);
  }
  const setFence = vi.fn(async () => {});
  for (const fence of [{ lost: [] }, undefined]) await over(serving({ setFence })).setFence(fence);
  expect(setFence.mock.calls).toEqual([[{ lost: [] }], [undefined]]);
});

test.each([256, 6 * MIB])('a full read of entries of %i bytes fits a peer frame and an RPC response', async (size) => {
  const handler = serving({
    async readLogs(_session, _ranges, bytesMax) {
      expect(bytesMax).toBe(READ_BYTES_MAX);
      // Only the first entry of a response may exceed the limit.
      const entries = new Array(Math.ceil(bytesMax / size)).fill({ ...LAST, data: new Uint8Array(size) });
      return [{ kind: 'entries', entries }];
    },
  });
  let responseBytes = 0;
  const member = over(async (body) => {
    const response = await handler(body);
    responseBytes = response.length;
    return response;
  });
  await member.readLogs('s', [RANGE], 64 * MIB);
  expect(responseBytes).toBeGreaterThan(READ_BYTES_MAX);
  expect(responseBytes).toBeLessThan(Math.min(8 * MIB - 32, 2 * LIMITS.responseBytesMax));
});

test.each([
  ['UNAVAILABLE', 'The node is starting.', 'UNAVAILABLE', /^Node n2: The node is starting/],
  ['UNAVAILABLE', 'Node n2 cannot be reached.', 'UNAVAILABLE', /^Node n2 cannot be reached/],
  ['RESOURCE_EXHAUSTED', 'The disk is full.', 'RESOURCE_EXHAUSTED', /^Node n2: The disk is full/],
] as const)('names the member after %s: %s', async (sent, text, code, message) => {
  const member = over(() => Promise.reject(new NodeError(sent, text)));
  await expect(member.survey()).rejects.toMatchObject({ code, message: expect.stringMatching(message) });
});

test('refuses an index that a number cannot hold', async () => {
  const read = over(serving({})).readLogs('s', [{ ...RANGE, afterIndex: 2 ** 53 }], 1);
  await expect(read).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
});

test('a damaged request is refused, or reaches the member with bounded numbers', async () => {
  const random = new Rng(52);
  const readLogs = vi.fn<BackupMember['readLogs']>(async () => []);
  const handler = serving({ readLogs });
  const member = over((body) => {
    body[random.int(body.length)] = random.int(256);
    return handler(body);
  });
  for (let round = 0; round < 500; round++) {
    await member.readLogs('s', [RANGE], MIB).catch((error: unknown) => expect(error).toBeInstanceOf(NodeError));
  }
  expect(readLogs.mock.calls.length).toBeGreaterThan(0);
  for (const [, ranges, bytesMax] of readLogs.mock.calls) {
    expect(bytesMax >= 1 && bytesMax <= READ_BYTES_MAX).toBe(true);
    for (const { through } of ranges) expect(Number.isSafeInteger(through.index)).toBe(true);
  }
});
