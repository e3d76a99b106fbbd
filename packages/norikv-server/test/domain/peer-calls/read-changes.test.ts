import fc from 'fast-check';
import { expect, test } from 'vitest';
import { asGroupId, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import {
  type ChangesRequest,
  decodeChangesRequest,
  decodeGroupChanges,
  decodeGroups,
  encodeChangesRequest,
  encodeGroupChanges,
  type GroupChanges,
} from '../../../src/domain/peer-calls/read-changes.js';
import { KeyRanges } from '../../../src/domain/watch/key-ranges.js';

const record = <T>(model: { [K in keyof T]: fc.Arbitrary<T[K]> }) => fc.record(model, { noNullPrototype: true });
const list = <T>(item: fc.Arbitrary<T>) => fc.array(item, { maxLength: 3 });
const number = fc.maxSafeNat();
const group = fc.integer({ min: 1, max: SHARD_COUNT }).map((id) => asGroupId(id));
const position = record({ term: number, index: number });
const timeMs = fc.option(fc.integer({ min: 1, max: 2 ** 50 }), { nil: undefined });
const timedPosition = record({ term: number, index: number, timeMs });
const bytes = fc.uint8Array({ maxLength: 5 });
const texts = list(bytes.map((each) => String.fromCharCode(...each)));
const caller = fc.string();

const request: fc.Arbitrary<ChangesRequest> = fc.oneof(
  record({ step: fc.constant('locate' as const), groups: list(group) }),
  record({
    step: fc.constant('pin' as const),
    caller,
    indexes: list(fc.tuple(group, number)).map((pairs) => new Map(pairs)),
  }),
  record({
    step: fc.constant('read' as const),
    ...{ caller, waitMs: number, bytesMax: number },
    ranges: fc.tuple(texts, texts).map(([keys, prefixes]) => new KeyRanges(keys, prefixes)),
    groups: list(record({ group, after: fc.option(timedPosition, { nil: undefined }), confirm: fc.boolean() })),
  }),
);

const kind = fc.constantFrom('put', 'delete', 'touch', 'expire');
const change = record({ kind, key: bytes, value: bytes, version: position, expiresAtMs: number });
const results: fc.Arbitrary<GroupChanges[]> = list(
  record({
    ...{ group, position: timedPosition, appliedIndex: number },
    status: fc.constantFrom('ok', 'unavailable', 'missing', 'diverged', 'before-expiries'),
    entries: list(record({ term: number, index: number, timeMs, changes: list(change), bytes: fc.constant(0) })),
  }),
);

test('requests and results have the documented bytes', () => {
  const [group, position] = [asGroupId(3), { term: 4, index: 5 }];
  expect([...encodeChangesRequest({ step: 'locate', groups: [group] })]).toEqual([0, 1, 3]);
  const indexes = new Map([[group, 5]]);
  expect([...encodeChangesRequest({ step: 'pin', caller: 'a', indexes })]).toEqual([1, 1, 97, 1, 3, 5]);
  const groups = [{ group, after: position, confirm: true }];
  const read = {
    step: 'read',
    caller: 'a',
    waitMs: 6,
    bytesMax: 7,
    ranges: new KeyRanges(['b'], ['c']),
    groups,
  } as const;
  expect([...encodeChangesRequest(read)]).toEqual([2, 1, 97, 6, 7, 1, 1, 98, 1, 1, 99, 1, 3, 7, 4, 5]);
  const touch = {
    kind: 'touch',
    key: Uint8Array.of(98),
    value: Uint8Array.of(),
    version: position,
    expiresAtMs: 9,
  } as const;
  const entries = [{ ...position, changes: [touch], bytes: 0 }];
  const encoded = encodeGroupChanges([{ group, status: 'missing', position, appliedIndex: 8, entries }]);
  expect([...encoded]).toEqual([1, 3, 2, 4, 5, 8, 1, 4, 5, 1, 2, 1, 98, 0, 4, 5, 9]);

  // Times only follow the bytes that older releases read.
  const timed = { ...position, timeMs: 11 };
  const timedRead = encodeChangesRequest({ ...read, groups: [{ group, after: timed, confirm: true }] });
  expect([...timedRead]).toEqual([...encodeChangesRequest(read), 11]);
  const timedResult = encodeGroupChanges([{ group, status: 'missing', position: timed, appliedIndex: 8, entries }]);
  expect([...timedResult]).toEqual([...encoded, 11, 0]);

  // So do shares and skips.
  const limited = { ...read, groups: [{ ...groups[0], share: 12, skip: { throughIndex: 30, except: [20, 21] } }] };
  const limitedBytes = [2, 1, 97, 6, 7, 1, 1, 98, 1, 1, 99, 1, 3, 7 + 16 + 32, 4, 5, 0, 12, 30, 2, 20, 21];
  expect([...encodeChangesRequest(limited)]).toEqual(limitedBytes);
  expect(decodeChangesRequest(Uint8Array.from(limitedBytes))).toEqual(limited);

  // The flags follow the times, which are then sent even if they are unknown.
  const none = { isCurrent: false, areExpiriesLate: false, hasUnresolvedParts: false };
  for (const [bit, name] of [...Object.keys(none), 'isSettled'].entries()) {
    const [byte, flags] = [2 ** bit, { ...none, [name]: true }];
    const flagged = encodeGroupChanges([{ group, status: 'missing', position, appliedIndex: 8, entries, ...flags }]);
    expect([...flagged]).toEqual([...encoded, 0, 0, byte]);
    expect(decodeGroupChanges(flagged)).toMatchObject([flags]);
  }
});

const untimed = (timed) => timed && { ...timed, timeMs: undefined };
const untimedRequest = (sent) =>
  sent.step === 'read'
    ? { ...sent, groups: sent.groups.map((each) => ({ ...each, after: untimed(each.after) })) }
    : sent;
const untimedResult = (result) => ({
  ...result,
  position: untimed(result.position),
  entries: result.entries.map(untimed),
});

test('requests and results round-trip, and truncated ones are rejected', async () => {
  await fc.assert(
    fc.property(request, results, fc.nat(), (sent, response, cut) => {
      const [requestBytes, responseBytes] = [encodeChangesRequest(sent), encodeGroupChanges(response)];
      expect(decodeChangesRequest(requestBytes)).toEqual(sent);
      const decoded = decodeGroupChanges(responseBytes).map((result) => ({
        ...result,
        entries: result.entries.map((entry) => ({ ...entry, bytes: 0 })),
      }));
      expect(decoded).toEqual(response);
      // A cut just before the times leaves the message of an older release.
      for (const [decode, whole, older] of [
        [decodeChangesRequest, requestBytes, encodeChangesRequest(untimedRequest(sent))],
        [decodeGroupChanges, responseBytes, encodeGroupChanges(response.map(untimedResult))],
      ]) {
        const length = cut % whole.length;
        if (length !== older.length) expect(() => decode(whole.subarray(0, length))).toThrow(RangeError);
      }
    }),
  );
});

test('the decoders accept arbitrary bytes or throw a RangeError', async () => {
  await fc.assert(
    fc.property(fc.array(fc.oneof(fc.nat(3), fc.nat(255)), { maxLength: 40, size: 'max' }), (input) => {
      for (const decode of [decodeChangesRequest, decodeGroups, decodeGroupChanges]) {
        try {
          decode(Uint8Array.from(input));
        } catch (error) {
          expect(error).toBeInstanceOf(RangeError);
        }
      }
    }),
    { numRuns: 1000 },
  );
});
