import { writeFile } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { ThreadPool } from './thread-pool.js';

const WORKER = `import { parentPort, threadId } from 'node:worker_threads';
parentPort.on('message', (job) => {
  if (job === 'crash') throw new Error('It crashed');
  while (job === 'loop');
  parentPort.postMessage({ threadId });
});`;

const newPool = (timeoutMs?: number) => {
  const pool = new ThreadPool<string, { threadId: number }>((bundle) => writeFile(bundle, WORKER), timeoutMs);
  onTestFinished(() => pool.close());
  return pool;
};

test('reuses a thread, except for the repeat of its own result', async () => {
  const pool = newPool();
  const first = await pool.run('pass');
  expect(await pool.run('pass')).toEqual(first);
  const second = await pool.run('pass', first);
  expect(second).not.toEqual(first);
  expect(await pool.run('pass', second)).toEqual(first);
});

test('replaces a thread that has crashed', async () => {
  const pool = newPool();
  const first = await pool.run('pass');
  await expect(pool.run('crash')).rejects.toThrow('It crashed');
  expect(await pool.run('pass')).not.toEqual(first);
});

test('ends an endless loop', async () => {
  await expect(newPool(50).run('loop')).rejects.toThrow('did not end within 50 ms');
});
