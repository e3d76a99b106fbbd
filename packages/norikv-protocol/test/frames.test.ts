import { create, fromBinary, toBinary } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  ErrorDetailSchema,
  encodeOperationFrame,
  encodeResultFrame,
  LIMITS,
  type OperationFrame,
  OperationFrameSchema,
  OperationReader,
  ResultFrameBuilder,
  ResultFrameSchema,
  ResultReader,
  validateOperationFrame,
  validateResultFrame,
} from '../src/index.js';

const bytes = fc.uint8Array({ maxLength: 40 });
const uint32 = fc.integer({ min: 0, max: 0xffffffff });
const uint32s = fc.array(uint32, { maxLength: 8 });
const double = fc.integer({ min: 0, max: Number.MAX_SAFE_INTEGER });
const doubles = fc.array(double, { maxLength: 8 });

/** Frames with arbitrary columns, mostly inconsistent. */
const anyFrame = fc
  .record({
    firstId: uint32,
    kinds: fc.uint8Array({ maxLength: 8, max: 9 }),
    keys: fc.array(bytes, { maxLength: 8 }),
    values: fc.array(fc.oneof(bytes, fc.uint8Array({ minLength: 100, maxLength: 300 })), { maxLength: 8 }),
    consistencies: fc.uint8Array({ maxLength: 8, max: 5 }),
    timeoutsMs: uint32s,
    clientId: fc.uint8Array({ maxLength: 17 }),
    sequences: doubles,
    floor: double,
    agesMs: uint32s,
    ttlRows: uint32s,
    ttlsMs: doubles,
    ifAbsentRows: uint32s,
    ifVersionRows: uint32s,
    ifVersionTerms: doubles,
    ifVersionIndexes: doubles,
    atomicStarts: uint32s,
    atomicCounts: uint32s,
    cancels: uint32s,
    maxStalenessesMs: uint32s,
    scans: fc.array(bytes, { maxLength: 8 }),
    txns: fc.array(bytes, { maxLength: 8 }),
    traceRows: uint32s,
    traceparents: fc.array(fc.string({ maxLength: 55 }), { maxLength: 8 }),
  })
  .map((init) => create(OperationFrameSchema, init));

interface Row {
  kind: number;
  key: Uint8Array;
  value: Uint8Array;
  consistency: number;
  maxStalenessMs: number;
  timeoutMs: number;
  ageMs: number;
  ttlMs: number;
  ifAbsent: boolean;
  ifVersion: { term: number; index: number } | undefined;
  traceparent: string;
  /** Joins the atomic batch of the previous row, if that is also a write. */
  join: boolean;
}

const rows: fc.Arbitrary<Row[]> = fc.array(
  fc.record({
    kind: fc.integer({ min: 1, max: 8 }),
    key: bytes,
    value: bytes,
    consistency: fc.integer({ min: 0, max: 3 }),
    maxStalenessMs: uint32,
    timeoutMs: uint32,
    ageMs: uint32,
    ttlMs: fc.oneof(fc.constant(0), fc.integer({ min: 1 })),
    ifAbsent: fc.boolean(),
    ifVersion: fc.option(fc.record({ term: double, index: double }), { nil: undefined }),
    traceparent: fc.constantFrom('', '', '00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01'),
    join: fc.boolean(),
  }),
  { maxLength: 20 },
);

/** Columns of rows, and what a reader should see. */
const columnsOf = (input: Row[], firstId: number): { frame: OperationFrame; seen: object[] } => {
  const frame = create(OperationFrameSchema, { firstId, kinds: Uint8Array.from(input.map((r) => r.kind)), floor: 3 });
  const consistencies: number[] = [];
  const seen: object[] = [];
  let sequence = 2;
  let group = -1;
  const counts: number[] = new Array(input.length).fill(0);
  input.forEach((r, row) => {
    const [keepTtl, isAbsolute] = [r.kind === 7, r.kind === 8];
    const kind = keepTtl || isAbsolute ? 2 : r.kind;
    const ifAbsent = kind === 2 && !keepTtl && r.ifAbsent;
    const write = kind === 2 || kind === 3 || kind === 5;
    frame.keys.push(r.key);
    frame.timeoutsMs.push(r.timeoutMs);
    if (kind === 1) consistencies.push(r.consistency);
    if (kind === 1) frame.maxStalenessesMs.push(r.maxStalenessMs);
    if (kind === 4) frame.scans.push(r.value);
    if (kind >= 5) frame.txns.push(r.value);
    if (kind === 2) frame.values.push(r.value);
    if (r.traceparent !== '') {
      frame.traceRows.push(row);
      frame.traceparents.push(r.traceparent);
    }
    const timeMs = kind === 2 && !keepTtl ? r.ttlMs : 0;
    if (timeMs > 0) {
      frame.ttlRows.push(row);
      frame.ttlsMs.push(timeMs);
    }
    if (ifAbsent) frame.ifAbsentRows.push(row);
    const ifVersion = write && kind !== 5 ? r.ifVersion : undefined;
    if (ifVersion) {
      frame.ifVersionRows.push(row);
      frame.ifVersionTerms.push(ifVersion.term);
      frame.ifVersionIndexes.push(ifVersion.index);
    }
    if (write) {
      const join = r.join && kind !== 5;
      if (join && group >= 0) counts[group]!++;
      else {
        sequence++;
        group = join ? row : -1;
        if (join) counts[row] = 1;
      }
      frame.sequences.push(sequence);
      frame.agesMs.push(r.ageMs);
    } else group = -1;
    seen.push({
      row,
      id: firstId + row,
      kind,
      key: r.key,
      value: kind === 2 ? r.value : new Uint8Array(0),
      scan: kind === 4 ? r.value : new Uint8Array(0),
      txn: kind >= 5 ? r.value : new Uint8Array(0),
      traceparent: r.traceparent,
      consistency: kind === 1 ? r.consistency : 0,
      maxStalenessMs: kind === 1 ? r.maxStalenessMs : 0,
      timeoutMs: r.timeoutMs,
      sequence: write ? sequence : 0,
      ageMs: write ? r.ageMs : 0,
      ttlMs: isAbsolute ? 0 : timeMs,
      keepTtl,
      expiresAtMs: isAbsolute ? timeMs : undefined,
      ifAbsent,
      ifVersion,
    });
  });
  frame.consistencies = Uint8Array.from(consistencies);
  if (frame.sequences.length > 0) frame.clientId = new Uint8Array(16).fill(7);
  counts.forEach((count, row) => {
    if (count > 0) {
      frame.atomicStarts.push(row);
      frame.atomicCounts.push(count);
    }
  });
  return { frame, seen: seen.map((s, row) => ({ ...s, atomicCount: counts[row] })) };
};

const readAll = (frame: OperationFrame): object[] => {
  const reader = new OperationReader();
  const out: object[] = [];
  reader.reset(frame);
  while (reader.next()) {
    const { row, id, kind, key, value, scan, txn, consistency, maxStalenessMs, timeoutMs } = reader;
    const { sequence, ageMs, ttlMs, keepTtl, expiresAtMs, ifAbsent, atomicCount, traceparent } = reader;
    const ifVersion = reader.ifVersion ? { term: reader.ifVersionTerm, index: reader.ifVersionIndex } : undefined;
    out.push({
      row,
      id,
      kind,
      key,
      value,
      scan,
      txn,
      consistency,
      maxStalenessMs,
      timeoutMs,
      sequence,
      ageMs,
      ttlMs,
      keepTtl,
      expiresAtMs,
      ifAbsent,
      ifVersion,
      atomicCount,
      traceparent,
    });
  }
  return out;
};

describe('the frame encoder', () => {
  test('writes operation frames byte for byte as protobuf-es does, and they read back', async () => {
    await fc.assert(
      fc.property(anyFrame, (frame) => {
        const encoded = encodeOperationFrame(frame);
        expect(encoded.subarray(5)).toEqual(toBinary(OperationFrameSchema, frame));
        expect(new DataView(encoded.buffer).getUint32(1)).toBe(encoded.length - 5);
        expect(fromBinary(OperationFrameSchema, encoded.subarray(5))).toEqual(frame);
      }),
      { numRuns: 500 },
    );
  });

  test('writes result frames byte for byte as protobuf-es does, and they read back', async () => {
    const frames = fc.record({
      ids: uint32s,
      statuses: bytes,
      values: fc.array(bytes, { maxLength: 6 }),
      term: uint32,
      terms: doubles,
      indexes: doubles,
      expiryRows: uint32s,
      expiriesMs: doubles,
      errors: fc.array(
        fc.record({
          code: fc.integer({ min: 0, max: 16 }),
          message: fc.string(),
          leaderAddress: fc.string(),
          retryAfterMs: uint32,
          writeIndex: fc.option(fc.nat(2), { nil: undefined }),
        }),
        { maxLength: 3 },
      ),
    });
    await fc.assert(
      fc.property(frames, (init) => {
        const frame = create(ResultFrameSchema, {
          ...init,
          errors: init.errors.map((e) => create(ErrorDetailSchema, e)),
        });
        const encoded = encodeResultFrame(frame).subarray(5);
        expect(encoded).toEqual(toBinary(ResultFrameSchema, frame));
        expect(fromBinary(ResultFrameSchema, encoded)).toEqual(frame);
      }),
      { numRuns: 500 },
    );
  });
});

describe('operation frames', () => {
  test('that are consistent pass, and read back row by row', async () => {
    await fc.assert(
      fc.property(rows, fc.integer({ min: 0, max: 0xffffff00 }), (input, firstId) => {
        const { frame, seen } = columnsOf(input, firstId);
        expect(validateOperationFrame(frame)).toBeUndefined();
        expect(readAll(frame)).toEqual(seen);
      }),
      { numRuns: 500 },
    );
  });

  test('with arbitrary columns are either rejected or fully readable', async () => {
    await fc.assert(
      fc.property(anyFrame, (frame) => {
        if (validateOperationFrame(frame) === undefined) {
          for (const row of readAll(frame)) for (const value of Object.values(row)) expect(value).not.toBeNaN();
          expect(readAll(frame)).toHaveLength(frame.keys.length);
        }
      }),
      { numRuns: 2000 },
    );
  });

  test('decoded from any bytes never crash the checks', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (garbage) => {
        let frame: OperationFrame;
        try {
          frame = fromBinary(OperationFrameSchema, garbage);
        } catch {
          return;
        }
        const wrong = validateOperationFrame(frame);
        expect(wrong === undefined || wrong.length > 0).toBe(true);
      }),
      { numRuns: 2000 },
    );
  });

  test('name the field that is wrong', () => {
    const key = Uint8Array.of(1);
    const put = { kinds: Uint8Array.of(2), keys: [key], values: [key] };
    const get = { kinds: Uint8Array.of(1), keys: [key] };
    const id = { clientId: new Uint8Array(16), sequences: [1] };
    const wrong = (init: object) => validateOperationFrame(create(OperationFrameSchema, init));
    expect(wrong(put)).toBeUndefined();
    expect(wrong({ ...put, ...id })).toBeUndefined();
    expect(wrong({ keys: [key] })).toMatch(/^kinds has 0/);
    expect(wrong({ kinds: Uint8Array.of(200), keys: [key] })).toMatch(/^kinds\[0\] is 200/);
    const txn = { kinds: Uint8Array.of(5), keys: [key], txns: [key] };
    expect(wrong({ ...txn, txns: [] })).toMatch(/^txns has 0/);
    expect(wrong({ ...txn, ...id, kinds: Uint8Array.of(6) })).toMatch(/^sequences has 1/);
    expect(wrong({ ...txn, ttlRows: [0], ttlsMs: [5] })).toMatch(/^ttl_rows\[0\] is 0: not allowed/);
    expect(wrong({ ...txn, atomicStarts: [0], atomicCounts: [1] })).toMatch(/row 0 is a transaction/);
    expect(wrong({ kinds: Uint8Array.of(4), keys: [key] })).toMatch(/^scans has 0/);
    expect(wrong({ ...put, values: [] })).toMatch(/^values has 0/);
    expect(wrong({ ...get, consistencies: Uint8Array.of(9) })).toMatch(/^consistencies\[0\] is 9.*lease/);
    expect(wrong({ ...get, consistencies: Uint8Array.of(1, 1) })).toMatch(/^consistencies has 2/);
    expect(wrong({ ...get, timeoutsMs: [1, 2] })).toMatch(/^timeouts_ms has 2/);
    expect(wrong({ ...get, firstId: 0xffffffff })).toBeUndefined();
    expect(wrong({ kinds: Uint8Array.of(1, 1), keys: [key, key], firstId: 0xffffffff })).toMatch(/^first_id/);
    expect(wrong({ ...put, sequences: [1] })).toMatch(/^client_id has 0 bytes/);
    expect(wrong({ ...put, ...id, sequences: [1, 2] })).toMatch(/^sequences has 2/);
    expect(wrong({ ...put, ...id, sequences: [1.5] })).toMatch(/^sequences\[0\] is 1.5/);
    expect(wrong({ ...put, ...id, floor: -1 })).toMatch(/^floor is -1/);
    expect(wrong({ ...put, ...id, floor: Number.NaN })).toMatch(/^floor is NaN/);
    expect(wrong({ ...put, ...id, agesMs: [1, 2] })).toMatch(/^ages_ms has 2/);
    expect(wrong({ ...put, agesMs: [1] })).toMatch(/^ages_ms is given without/);
    expect(wrong({ ...put, ttlRows: [0], ttlsMs: [-5] })).toMatch(/^ttls_ms\[0\] is -5/);
    expect(wrong({ ...put, ttlRows: [0] })).toMatch(/^ttls_ms has 0/);
    expect(wrong({ ...put, ttlRows: [1], ttlsMs: [5] })).toMatch(/^ttl_rows\[0\] is 1/);
    const keeping = { ...put, kinds: Uint8Array.of(7) };
    expect(wrong({ ...keeping, ttlRows: [0], ttlsMs: [5] })).toMatch(/^ttl_rows\[0\] is 0: not allowed/);
    expect(wrong({ ...keeping, ifAbsentRows: [0] })).toMatch(/^if_absent_rows\[0\] is 0: not allowed/);
    expect(wrong({ ...get, ifAbsentRows: [0] })).toMatch(/^if_absent_rows\[0\] is 0: not allowed/);
    expect(wrong({ ...put, ifAbsentRows: [0, 0] })).toMatch(/^if_absent_rows\[1\] is 0: rows must be strictly/);
    expect(wrong({ ...put, ifVersionRows: [0], ifVersionTerms: [1] })).toMatch(/^if_version_indexes has 0/);
    expect(wrong({ ...get, atomicStarts: [0], atomicCounts: [1] })).toMatch(/row 0 is a read/);
    expect(wrong({ ...put, atomicStarts: [0], atomicCounts: [2] })).toMatch(/^atomic_counts\[0\] is 2/);
    expect(wrong({ ...put, atomicStarts: [0], atomicCounts: [0] })).toMatch(/at least one row/);
    expect(wrong({ ...put, atomicStarts: [0, 0], atomicCounts: [1, 1] })).toMatch(/not overlap/);
    const two = { kinds: Uint8Array.of(2, 3), keys: [key, key], values: [key] };
    const group = { atomicStarts: [0], atomicCounts: [2] };
    expect(wrong({ ...two, ...id, sequences: [1, 1], ...group })).toBeUndefined();
    expect(wrong({ ...two, ...id, sequences: [1, 2], ...group })).toMatch(/^sequences\[1\] differs/);
    const many = LIMITS.frameRowsMax + 1;
    expect(wrong({ kinds: new Uint8Array(many).fill(1), keys: new Array(many).fill(key) })).toMatch(/^keys has 4097/);
    expect(wrong({ cancels: new Array(many).fill(0) })).toMatch(/^cancels has 4097/);
  });
});

type Result =
  | { type: 'value'; value: Uint8Array; term: number; index: number; expiresAtMs: number }
  | { type: 'absent' }
  | { type: 'written'; term: number; index: number; existed: boolean }
  | { type: 'failed'; message: string };

describe('result frames', () => {
  // Terms and indexes start at 1, as in Raft. 0 means no version.
  const positive = fc.integer({ min: 1, max: Number.MAX_SAFE_INTEGER });
  const term = fc.oneof(fc.constant(1), fc.constant(2), positive);
  const index = positive;
  const results: fc.Arbitrary<Result[]> = fc.array(
    fc.oneof(
      fc.record({ type: fc.constant('value' as const), value: bytes, term, index, expiresAtMs: fc.nat(3) }),
      fc.record({ type: fc.constant('absent' as const) }),
      fc.record({ type: fc.constant('written' as const), term, index, existed: fc.boolean() }),
      fc.record({ type: fc.constant('failed' as const), message: fc.string() }),
    ),
    { maxLength: 100 },
  );

  test('round-trip through one builder and reader, frame after frame', async () => {
    const builder = new ResultFrameBuilder();
    const reader = new ResultReader();
    await fc.assert(
      fc.property(results, (input) => {
        input.forEach((r, id) => {
          if (r.type === 'value') builder.value(id, r.value, r.term, r.index, r.expiresAtMs);
          else if (r.type === 'absent') builder.absent(id);
          else if (r.type === 'written') builder.written(id, r.term, r.index, r.existed);
          else builder.failed(id, create(ErrorDetailSchema, { message: r.message }));
        });
        expect(builder.rows).toBe(input.length);
        const frame = fromBinary(ResultFrameSchema, builder.take().subarray(5));
        expect(validateResultFrame(frame)).toBeUndefined();
        expect(builder.rows).toBe(0);
        reader.reset(frame);
        for (const [id, r] of input.entries()) {
          expect(reader.next()).toBe(true);
          expect([reader.id, reader.expiresAtMs]).toEqual([id, r.type === 'value' ? r.expiresAtMs : 0]);
          if (r.type === 'value' || r.type === 'written')
            expect([reader.term, reader.index]).toEqual([r.term, r.index]);
          else expect(reader.index).toBe(0);
          if (r.type === 'value') expect([reader.status, reader.takeValue()]).toEqual([0, r.value]);
          if (r.type === 'absent') expect(reader.status).toBe(1);
          if (r.type === 'written') expect(reader.status).toBe(r.existed ? 0 : 1);
          if (r.type === 'failed') expect([reader.status, reader.takeError().message]).toEqual([2, r.message]);
        }
        expect(reader.next()).toBe(false);
      }),
      { numRuns: 500 },
    );
  });

  test('name the field that is wrong', () => {
    const wrong = (init: object) => validateResultFrame(create(ResultFrameSchema, init));
    expect(wrong({ ids: [1] })).toMatch(/^statuses has 0/);
    expect(wrong({ ids: [1], statuses: Uint8Array.of(3) })).toMatch(/^statuses\[0\] is 3/);
    expect(wrong({ ids: [1], statuses: Uint8Array.of(2) })).toMatch(/^errors has 0/);
    expect(wrong({ ids: [1], statuses: Uint8Array.of(1), values: [Uint8Array.of(1)] })).toMatch(/^values has 1/);
    expect(wrong({ ids: [1], statuses: Uint8Array.of(1), indexes: [1, 2] })).toMatch(/^indexes has 2/);
    expect(wrong({ ids: [1], statuses: Uint8Array.of(1), terms: [1, 2] })).toMatch(/^terms has 2/);
    const row = { ids: [1], statuses: Uint8Array.of(0) };
    expect(wrong({ ...row, expiryRows: [0] })).toMatch(/^expiries_ms has 0/);
    expect(wrong({ ...row, expiryRows: [1], expiriesMs: [5] })).toMatch(/^expiry_rows\[0\] is 1/);
    expect(wrong({ ...row, expiryRows: [0, 0], expiriesMs: [5, 5] })).toMatch(/^expiry_rows\[1\] is 0/);
  });
});
