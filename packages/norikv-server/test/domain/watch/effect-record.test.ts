// The format of effect records. NORI_UPDATE_GOLDEN=effect-record writes the golden file if it is missing.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Lsm, WriteBatch } from 'nori-lsm';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { LsmEffects } from '../../../src/adapters/storage/lsm-effects.js';
import { hexToBytes, toHex } from '../../../src/domain/codec/hex.js';
import { changesOf, type LoggedEntry } from '../../../src/domain/watch/changes-of.js';
import { decodeEffectRecord, type EffectRecord, encodeEffectRecord } from '../../../src/domain/watch/effect-record.js';
import { batchOf, deleteOf, GROUP, incrementOf, putOf, txnOf } from '../../core/changes/recorded-group.js';
import { utf8 } from '../../core/fixture.js';

const TIME_MS = 1_800_000_000_000;
const VERSION = { term: 3, index: 300 };
const ENTRY: LoggedEntry = {
  ...VERSION,
  timeMs: TIME_MS - 7,
  commands: [
    batchOf(deleteOf('absent'), putOf('a', '1', { ttlMs: 1000 })),
    txnOf(incrementOf('n', -12n), { kind: 'touch', key: utf8('lock'), ttlMs: 5000 }),
  ],
};
const RECORD: EffectRecord = {
  timeMs: TIME_MS,
  skipped: Uint8Array.of(1),
  computed: [
    { value: utf8('-12'), version: VERSION, expiresAtMs: 0 },
    { value: utf8(''), version: { term: 2, index: 9 }, expiresAtMs: TIME_MS + 5000 },
  ],
};

test('reads and writes the golden record, its key and its floor', async () => {
  const lsm = await Lsm.open({ dir: '/tables', fs: new MemoryFileSystem(), clock: systemClock, wal: false });
  const batch = new WriteBatch();
  const effects = new LsmEffects(lsm, batch);
  await lsm.close();
  effects.setFloor(GROUP, 200);
  effects.stage(GROUP, VERSION.index, encodeEffectRecord(RECORD));
  const [markId, mark] = effects.collectMarks()[0]!;
  const written = [toHex(batch.keys[0]!), toHex(batch.values[0]!), markId.toString(16), toHex(mark)];
  const file = new URL('./golden/effect-record.hex', import.meta.url);
  if (process.env.NORI_UPDATE_GOLDEN === 'effect-record' && !existsSync(file)) {
    mkdirSync(new URL('.', file), { recursive: true });
    writeFileSync(file, `${written.join('\n')}\n`);
  }
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect(written).toEqual(golden);
  expect(changesOf(ENTRY, decodeEffectRecord(Uint8Array.from(hexToBytes(golden[1]!))))).toEqual([
    { kind: 'put', key: utf8('a'), value: utf8('1'), version: VERSION, expiresAtMs: TIME_MS + 1000 },
    { kind: 'put', key: utf8('n'), ...RECORD.computed[0] },
    { kind: 'touch', key: utf8('lock'), ...RECORD.computed[1] },
  ]);
});

test('refuses a record that does not fit its entry', () => {
  expect(() => changesOf(ENTRY, undefined)).toThrow('lacks an increment or a touch');
  expect(() => changesOf({ ...ENTRY, commands: [] }, RECORD)).toThrow('too many effects');
});

const WITH_EXPIRED = { ...RECORD, expired: [{ key: utf8('a'), version: { term: 1, index: 5 }, expiresAtMs: TIME_MS }] };

test.each([RECORD, WITH_EXPIRED])('damaged bytes give a RangeError, or survive a round trip (%#)', (sample) => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  const intact = encodeEffectRecord(sample);
  expect(decodeEffectRecord(intact)).toEqual(sample);
  for (let length = 0; length < intact.length; length++) {
    expect(() => decodeEffectRecord(intact.subarray(0, length))).toThrow(RangeError);
  }
  for (let round = 0; round < 1000; round++) {
    const bytes = rng.chance(0.8) ? intact.slice() : Uint8Array.of(1, ...rng.bytes(rng.int(40)));
    for (let flips = 1 + rng.int(3); flips > 0; flips--) bytes[rng.int(bytes.length)] = rng.int(256);
    let record: EffectRecord;
    try {
      record = decodeEffectRecord(bytes);
      changesOf(ENTRY, record);
    } catch (error) {
      expect(error, `seed ${seed}`).toBeInstanceOf(RangeError);
      continue;
    }
    expect(decodeEffectRecord(encodeEffectRecord(record)), `seed ${seed}`).toEqual(record);
  }
});
