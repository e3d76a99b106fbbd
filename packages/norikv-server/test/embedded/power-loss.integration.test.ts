// Cuts the power and kills the process before the operations on the disk, from the first open to the second close.
import { generateEncryptionKey, Keyring } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { eventually, IS_LONG, Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { openInMemory } from './memory-store.js';

const ROUNDS = 3;

test.each([
  ['a plaintext', undefined],
  ['an encrypted', Keyring.from(generateEncryptionKey())],
])('%s store keeps each acknowledged transaction, whole, at any crash', async (_, encryptionKeys) => {
  const rng = new Rng(encryptionKeys ? 2 : 1);
  const fs = new MemoryFileSystem();
  const crashes: { disk: MemoryFileSystem; acknowledged: number }[] = [];
  let acknowledged = 0;
  const cutPower = (): void => void crashes.push({ disk: fs.crash(rng), acknowledged });
  fs.onOperation = ({ index }) => {
    if (IS_LONG || index % 7 === 0) cutPower();
    if (IS_LONG || index % 17 === 0) crashes.push({ disk: fs.kill(), acknowledged });
  };
  for (let open = 0; open < 2; open++) {
    await using db = await openInMemory({ fs, encryptionKeys });
    for (let round = 0; round < ROUNDS; round++) {
      await db.txn({ writes: ['a', 'b'].map((key) => ({ type: 'increment', key })) });
      acknowledged++;
      cutPower();
    }
  }
  expect(new Set(crashes.map((each) => each.acknowledged)).size).toBe(2 * ROUNDS + 1);
  for (const crash of crashes) {
    await using db = await openInMemory({ fs: crash.disk, encryptionKeys });
    const [a, b] = [await db.increment('a'), await db.increment('b')];
    expect(a).toBe(b);
    expect([crash.acknowledged, crash.acknowledged + 1]).toContain(a - 1);
  }
});

test('a store on a full disk serves reads, refuses writes, and continues when there is room', async () => {
  const fs = new MemoryFileSystem({ capacityBytes: 512 * 1024 });
  const value = new Uint8Array(1_000_000);
  await using db = await openInMemory({ fs });
  await db.put('small', '1');
  await expect(db.put('large', value, { timeoutMs: 300 })).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  await expect(db.put('key', value)).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
  expect(await db.getString('small')).toBe('1');
  fs.capacityBytes *= 100;
  await eventually(() => db.put('key', value));
});
