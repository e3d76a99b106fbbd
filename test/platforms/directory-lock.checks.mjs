import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { cp } from 'node:fs/promises';
import { Worker } from 'node:worker_threads';
import { Lsm } from 'norikv/lsm';
import { check, Program, sourceOf, whileScanned } from './harness.mjs';
import { assertKept } from './stores.mjs';

const dir = 'db';
const HOLDER = sourceOf('norikv/lsm', async ({ Lsm }) => {
  const db = await Lsm.open({ dir: 'db' });
  await db.put('last', 'kept');
  console.log('holding');
  setTimeout(() => db.close(), 300_000);
});

/** @returns {Promise<Program>} */
const startHolder = async () => {
  const holder = new Program(['-e', HOLDER]);
  await holder.prints(/^holding$/m);
  return holder;
};

check('a holder excludes writers but not readers, until it is killed', async () => {
  const holder = await startHolder();
  await assert.rejects(Lsm.open({ dir }), { code: 'LSM_LOCKED' });
  await assert.rejects(Lsm.open({ dir, lockWaitMs: 200 }), { code: 'LSM_LOCKED' });
  await assertKept({ dir, readOnly: true });
  await holder.kill();
  await assertKept({ dir });
});

check('a reused process ID does not keep the lock', async () => {
  for (const pid of [process.ppid, process.pid]) {
    await (await startHolder()).kill();
    const record = JSON.parse(readFileSync('db/LOCK', 'utf8'));
    writeFileSync('db/LOCK', `${JSON.stringify({ ...record, pid })}\n`);
    await assertKept({ dir });
  }
});

check('the lock ends with the thread that holds it', async () => {
  const thread = new Worker(HOLDER, { eval: true, stdout: true });
  await once(thread.stdout, 'data');
  await thread.terminate();
  await assertKept({ dir });
});

check('a copy of a locked directory is not locked', async () => {
  await startHolder();
  // Neither a socket nor a file that Windows has locked can be copied.
  await cp(dir, 'copy', { recursive: true, filter: (path) => !path.includes('LOCK.') });
  await assertKept({ dir: 'copy' });
});

check('recovery waits for a program that reads its files', async () => {
  for (const path of ['db/CURRENT', 'db/LOCK']) {
    await (await startHolder()).kill();
    await whileScanned(path, 700, () => assertKept({ dir }));
  }
});

check('simultaneous processes take turns with lockWaitMs, with and without close', async () => {
  const increment = sourceOf('norikv/lsm', async ({ Lsm }) => {
    const db = await Lsm.open({ dir: 'db', lockWaitMs: 100_000 });
    const count = Number(new TextDecoder().decode(await db.get('last')));
    await new Promise((resolve) => setTimeout(resolve, 100));
    await db.put('last', String(count + 1));
    if (count % 2 === 0) process.exit();
    await db.close();
  });
  await Promise.all(Array.from({ length: 6 }, () => new Program(['-e', increment]).exits()));
  await assertKept({ dir }, '6');
});
