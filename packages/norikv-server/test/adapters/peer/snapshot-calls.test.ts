import { expect, test } from 'vitest';
import { snapshotViewCodec } from '../../../src/adapters/peer/snapshot-calls.js';

test('the view of a snapshot keeps its bytes, because nodes of other releases read it', () => {
  const golden = Buffer.from('0a016312060a01741201751a026e311a026e322203000100', 'hex');
  const view = { cut: 'c', handle: { id: 't', user: 'u' }, pinners: ['n1', 'n2'], pinnerOfGroup: [0, 1, 0] };
  expect(Buffer.from(snapshotViewCodec.encode(view))).toEqual(golden);
  expect(snapshotViewCodec.decode(golden)).toMatchObject(view);
  for (const length of [0, 3, 6]) expect(snapshotViewCodec.decode(golden.subarray(0, length))).toBeUndefined();
});
