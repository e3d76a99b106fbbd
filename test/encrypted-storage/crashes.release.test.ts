import { IS_SOAK } from 'nori-testkit';
import { expect, test } from 'vitest';
import { runVitest } from './run-vitest.js';

/** The log, the tables and the recovery of the tree. The soak runs all crash tests, which takes minutes. */
const FILES = IS_SOAK ? [] : ['nori-wal/', 'nori-sstable/', 'nori-lsm/test/recovery/crash.'];

test('the crash tests of the storage libraries pass encrypted, and reuse no key stream', {
  timeout: 1_800_000,
}, async () => {
  const { failure, passed, failed } = await runVitest(FILES, { NORI_LONG: '', NORI_SOAK: '' });
  expect(failed.map(({ fullName, failureMessages }) => `${fullName}: ${failureMessages}`)).toEqual([]);
  expect(failure).toBeNull();
  expect(passed.filter(({ meta }) => meta.encryptedBytes > 0).length).toBeGreaterThan(IS_SOAK ? 40 : 30);
});
