import { expect, test } from 'vitest';
import { runVitest } from './run-vitest.js';

test('the crash tests of the storage libraries pass encrypted, and reuse no key stream', {
  timeout: 1_800_000,
}, async () => {
  const { failure, passed, failed } = await runVitest([], { NORI_LONG: '', NORI_SOAK: '' });
  expect(failed.map(({ fullName, failureMessages }) => `${fullName}: ${failureMessages}`)).toEqual([]);
  expect(failure).toBeNull();
  expect(passed.filter(({ meta }) => meta.encryptedBytes > 0).length).toBeGreaterThan(40);
});
