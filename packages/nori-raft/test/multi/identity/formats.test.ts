// The file IDENTITY and the frame of introductions (docs/formats/raft-identity.md).
import { readFileSync } from 'node:fs';
import { crc32c, generateEncryptionKey } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { WalStorage } from 'nori-raft/wal-storage';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { decodeIntroductions, encodeIntroductions } from '../../../src/multi/identity/identity-format.js';
import { IDENTITY_STORE } from '../../../src/multi/identity/identity-ports.js';
import { learn } from '../../../src/multi/identity/identity-rules.js';
import { IdentityFile } from '../../../src/wal-storage/identity-file.js';

const IDENTITY = {
  groupId: 7,
  replicaId: 1,
  first: { voters: [1, 2], learners: [3] },
  logs: { 1: 'aa', 2: 'bb' },
  isUpgraded: false,
};
const RECORD = { ...IDENTITY, isCertain: true, refusal: { by: 'n2', isFinal: false, reason: 'Why.' } };
const INTRODUCTION = { ...IDENTITY, members: [1, 2, 3], isBlank: true, isRefused: false };
const golden = (name: string) => new Uint8Array(readFileSync(new URL(`golden/${name}`, import.meta.url)));

async function load(bytes: Uint8Array, incarnation = 'aa') {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/d');
  await (await fs.open('/d/IDENTITY', 'create')).write([bytes], 0);
  return (await new IdentityFile(fs, '/d', incarnation).load()).records;
}

test('the golden file and frame are read', async () => {
  expect(await load(golden('identity-v1'))).toEqual([RECORD]);
  expect(decodeIntroductions(golden('introductions-v1'))).toEqual([INTRODUCTION]);
  expect(encodeIntroductions([INTRODUCTION])).toEqual(golden('introductions-v1'));
});

test('the file of another log is ignored', async () => {
  expect(await load(golden('identity-v1'), 'cc')).toEqual([]);
});

test('damaged input is refused with a code, or is usable', async () => {
  const rng = new Rng(seedFromEnv());
  const below = (n: number) => Math.floor(rng.next() * n);
  const flip = (bytes: Uint8Array) => {
    const at = below(bytes.length);
    return below(4) === 0 ? bytes.subarray(0, at) : bytes.with(at, bytes[at]! ^ (1 << below(8)));
  };
  const values = [null, undefined, -1, 0.5, 2, 'x', [], [null], {}, true];
  const retyped = (value: unknown) => JSON.stringify(value, (_, each) => (below(20) === 0 ? values[below(10)] : each));
  for (let i = 0; i < 300; i++) {
    await expect(load(flip(golden('identity-v1')))).rejects.toMatchObject({ code: 'RAFT_CORRUPT_STATE' });
    const body = Buffer.from(`${retyped({ format: 1, incarnation: 'aa', records: [RECORD] })}`);
    await load(Buffer.from(`${crc32c(body).toString(16).padStart(8, '0')}\n${body}`)).then(
      (records) => records.map((record) => learn('n1', record, { ...INTRODUCTION, ...record }, [['n2', INTRODUCTION]])),
      ({ code }) => expect(code).toMatch(/CORRUPT_STATE|UNSUPPORTED_FORMAT/),
    );
    for (const frame of [flip(golden('introductions-v1')), Buffer.from(`\x01\x04${retyped([INTRODUCTION])}`)]) {
      try {
        for (const peer of decodeIntroductions(frame)) learn('n1', RECORD, INTRODUCTION, [['n2', peer]]);
      } catch (error) {
        expect(error).toMatchObject({ code: 'RAFT_BAD_FRAME' });
      }
    }
  }
});

test('a power cut leaves the old or the new records, and the new ones once they are saved', async () => {
  for (let seed = 0; seed < 80; seed++) {
    const fs = new MemoryFileSystem();
    await fs.mkdir('/d');
    await fs.syncDir('/');
    const file = new IdentityFile(fs, '/d', 'aa');
    await file.save([RECORD]);
    let left = seed % 8;
    let crashed: MemoryFileSystem | undefined;
    fs.onOperation = () => {
      if (left-- === 0) crashed = fs.crash(new Rng(seed));
    };
    await file.save([RECORD, RECORD]).catch(() => {});
    const reopened = new IdentityFile(crashed ?? fs.crash(new Rng(seed)), '/d', 'aa');
    expect(crashed ? [1, 2] : [2]).toContain((await reopened.load()).records.length);
    await reopened.save([]);
  }
});

test('opening the log rotates the key of the file', async () => {
  const fs = new MemoryFileSystem();
  const [a, b] = [generateEncryptionKey(), generateEncryptionKey()];
  const open = (encryptionKeys) =>
    WalStorage.open({ dir: '/d', nodeId: 'n1', random: () => 0, fs, ...(encryptionKeys && { encryptionKeys }) });
  const first = await open([a]);
  await first[IDENTITY_STORE]().save([RECORD]);
  await first.close();
  await expect(new IdentityFile(fs, '/d', '').load()).rejects.toMatchObject({ code: 'RAFT_KEY_MISSING' });
  for (const [during, after] of [
    [[b, a], [b]],
    [['plaintext', b], undefined],
  ]) {
    await (await open(during)).close();
    const storage = await open(after);
    expect(await storage[IDENTITY_STORE]().load()).toEqual({ records: [RECORD], hasOldKey: false });
    await storage.close();
  }
});
