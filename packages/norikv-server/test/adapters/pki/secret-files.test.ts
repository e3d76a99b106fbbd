import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { createSecretFile } from '../../../src/adapters/pki/secret-files.js';

vi.mock(import('node:fs/promises'), async (original) => {
  const real = await original();
  const sync = () => Promise.reject(new Error('Method not implemented.'));
  return { ...real, open: async (...args) => Object.assign(await real.open(...args), { sync }) };
});

test("a secret is written where handles cannot sync, as under Yarn's Plug'n'Play", async () => {
  const dir = await mkdtemp(join(tmpdir(), 'norikv-secret-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  expect(await createSecretFile(join(dir, 'token'), 'secret')).toBe(true);
  expect(await readFile(join(dir, 'token'), 'utf8')).toBe('secret');
});
