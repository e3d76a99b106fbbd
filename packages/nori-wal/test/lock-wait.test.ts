import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { bytes, openMemory, texts } from './helpers.js';

test('lockWaitMs waits for the holder to close the log', async () => {
  const fs = new MemoryFileSystem();
  const first = await openMemory(fs);
  const second = openMemory(fs, { lockWaitMs: Infinity });
  await expect(openMemory(fs, { lockWaitMs: 10 })).rejects.toMatchObject({ code: 'WAL_LOCKED' });
  await first.append(bytes('a'));
  await first.close();
  expect(await texts(await second)).toEqual(['a']);
  await expect(openMemory(fs, { lockWaitMs: -1 })).rejects.toMatchObject({ code: 'WAL_INVALID_OPTION' });
});
