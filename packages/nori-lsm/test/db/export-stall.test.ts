import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { inlineExecutor, Lsm, type TaskExecutor } from '../../src/index.js';

const turn = () => new Promise((resolve) => setImmediate(resolve));

test.each([
  ['while a flush is running', true],
  ['at the same time', false],
])('exports that begin %s do not stall writes', async (_, isFlushing) => {
  const fs = new MemoryFileSystem();
  const inline = inlineExecutor(fs);
  let finishFlushes!: () => void;
  const gate = new Promise<void>((resolve) => (finishFlushes = resolve));
  const executor: TaskExecutor = { ...inline, run: (task) => gate.then(() => inline.run(task)) };
  const db = await Lsm.open({ dir: '/db', fs, executor, wal: false });
  await db.put('a', '1');
  const flushed = isFlushing ? db.flush() : undefined;
  await turn();
  await db.put('b', '2');
  const exports = [1, 2, 3].map((n) => db.exportTables(`/export-${n}`));
  await turn();
  const { stalled, sealedMemtables } = db.stats();
  finishFlushes();
  await flushed;
  expect((await Promise.all(exports)).map(({ entries }) => entries)).toEqual([2, 2, 2]);
  expect({ stalled, sealedMemtables }).toEqual({ stalled: undefined, sealedMemtables: 1 });
  await db.close();
});
