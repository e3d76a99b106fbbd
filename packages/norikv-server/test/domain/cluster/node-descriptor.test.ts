import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import {
  decodeDescriptor,
  encodeDescriptor,
  type NodeDescriptor,
  noticeOf,
  PROTOCOL_VERSION,
} from '../../../src/domain/cluster/node-descriptor.js';

const CARD: NodeDescriptor = {
  protocolVersion: PROTOCOL_VERSION,
  shardCount: 1024,
  phase: 'formed',
  clusterId: '00112233445566778899aabbccddeeff',
  members: 'abc',
  version: '1.2.3',
  http: '[fe80::1]:8080',
  stores: [{ client: 'a-host.example.org:7447', peer: '10.0.0.1:7448' }],
  groups: 24,
};

test('a descriptor survives encoding and fits into 512 bytes', () => {
  expect(decodeDescriptor(encodeDescriptor(CARD))).toEqual(CARD);
  expect(encodeDescriptor(CARD).length).toBeLessThan(200);
});

test('the memory for deduplication follows the fields that older releases read, if it fits', () => {
  const older = { ...CARD, revision: 2 };
  const newer = { ...older, dedupBytes: 170 * 2 ** 20 };
  expect([...encodeDescriptor(newer)]).toEqual([...encodeDescriptor(older), 0, 0, 0xaa, 1]);
  expect(decodeDescriptor(encodeDescriptor(newer))).toMatchObject(newer);
  for (let length = 380; encodeDescriptor({ ...older, http: 'x'.repeat(length) }).length <= 512; length++) {
    expect(encodeDescriptor({ ...newer, http: 'x'.repeat(length) }).length).toBeLessThanOrEqual(512);
  }
});

test('decodes only the version and shard count of another protocol version', () => {
  const other = encodeDescriptor({ ...CARD, protocolVersion: PROTOCOL_VERSION + 1, shardCount: 77 });
  expect(decodeDescriptor(other)).toMatchObject({
    protocolVersion: PROTOCOL_VERSION + 1,
    shardCount: 77,
    clusterId: '',
  });
});

test('arbitrary bytes decode to a descriptor or to undefined', () => {
  const rng = new Rng(seedFromEnv());
  let decoded = 0;
  for (let i = 0; i < 2000; i++) {
    const bytes = rng.chance(0.5) ? rng.bytes(rng.int(100)) : encodeDescriptor(CARD);
    if (bytes.length > 0) bytes[rng.int(bytes.length)] = rng.int(256);
    const descriptor = decodeDescriptor(bytes);
    if (descriptor === undefined) continue;
    decoded++;
    expect(descriptor).toMatchObject({
      protocolVersion: expect.any(Number),
      shardCount: expect.any(Number),
      phase: expect.stringMatching(/^(blank|accepted|formed|joining|applying)$/),
      clusterId: expect.any(String),
      members: expect.any(String),
      version: expect.any(String),
      http: expect.any(String),
      stores: descriptor.stores.map(() => ({ client: expect.any(String), peer: expect.any(String) })),
      groups: expect.any(Number),
    });
  }
  // Most changes of one byte leave a descriptor, and nearly all random bytes are none.
  expect(decoded).toBeGreaterThan(200);
  expect(decoded).toBeLessThan(1200);
});

test('a joining node has accepted no proposal', () => {
  expect(noticeOf('n1', { ...CARD, phase: 'joining' })).toMatchObject({ clusterId: '', isFormed: false });
  expect(noticeOf('n1', CARD)).toMatchObject({ clusterId: CARD.clusterId, isFormed: true });
});
