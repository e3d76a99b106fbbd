// protobuf-es is the reference, since nodes of earlier releases use it for the same calls.
import { create, type DescField, type DescMessage, fromBinary, ScalarType, toBinary } from '@bufbuild/protobuf';
import { Rng } from 'nori-testkit';
import { TransactionViewSchema } from 'norikv-protocol';
import { expect, test } from 'vitest';
import { codecOf } from '../../../src/adapters/peer/message-codec.js';
import { PEER_CALLS } from '../../../src/domain/peer-calls/call-table.js';

const MESSAGES = [PEER_CALLS.transactions, PEER_CALLS.transactionViews]
  .flatMap(({ service }) => service.methods.flatMap(({ input, output }) => [input, output]))
  .concat(TransactionViewSchema);

const valueFor = (field: DescField, rng: Rng): unknown => {
  if (field.message) return messageFor(field.message, rng);
  if (field.enum) return rng.pick(field.enum.values).number;
  const integer = rng.pick([0, 1, 127, 128, 2 ** 31, 2 ** 32 - 1]);
  return (
    {
      [ScalarType.UINT64]: BigInt(integer * rng.pick([1, 2 ** 21])),
      [ScalarType.BOOL]: rng.chance(0.5),
      [ScalarType.DOUBLE]: integer / 3,
      [ScalarType.STRING]: rng.pick(['', 'n1', 'né€', 'x'.repeat(200)]),
      [ScalarType.BYTES]: new Uint8Array(rng.bytes(rng.pick([0, 3, 300]))),
    }[field.scalar] ?? integer
  );
};

const messageFor = ({ fields }: DescMessage, rng: Rng): Record<string, unknown> =>
  Object.fromEntries(
    fields
      .filter(() => rng.chance(0.8))
      .map((field) => [
        field.localName,
        field.fieldKind === 'list'
          ? Array.from({ length: rng.int(4) }, () => valueFor(field, rng))
          : valueFor(field, rng),
      ]),
  );

test.each(MESSAGES.map((desc) => [desc.name, desc] as const))(
  '%s is encoded and decoded as by protobuf-es',
  (_, desc) => {
    const rng = new Rng(1);
    for (let left = 20; left > 0; left--) {
      const message = messageFor(desc, rng);
      const bytes = toBinary(desc, create(desc, message));
      expect(codecOf(desc).encode(message)).toEqual(bytes);
      expect(codecOf(desc).decode(bytes)).toEqual(fromBinary(desc, bytes));
    }
  },
);

test('unknown fields of every wire type are skipped, and truncated bytes are refused', () => {
  const codec = codecOf(TransactionViewSchema);
  const known = codec.encode({ id: Uint8Array.of(1, 2), openedMs: 5 }).slice();
  const unknown = [
    [0xf0, 1, ...new Array(9).fill(0xff), 1],
    [0xf1, 1, ...new Array(8).fill(7)],
    [0xf2, 1, 1, 7],
    [0xf5, 1, 7, 7, 7, 7],
  ];
  expect(codec.decode(Uint8Array.from([...unknown.flat(), ...known]))).toEqual(codec.decode(known));
  expect(() => codec.decode(known.subarray(0, -1))).toThrow(RangeError);
});
