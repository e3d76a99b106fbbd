// Rolls back to offline copies with the real command, on this build and on the released ones.
import { execFileSync } from 'node:child_process';
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { NoriClient } from 'norikv-client';
import { expect, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { buildReleased, hasReleased, LATEST, releasedClientOf } from '../cluster/released-build.js';
import { NodeProcess } from '../node-process.js';
import { norikv, withDirectory } from './norikv.js';

const OPTIONS = { timeout: 120_000 };

const withNode = async <T>(dataDir: string, use: (db: NoriClient) => Promise<T>, binary?: string): Promise<T> => {
  const node = await NodeProcess.start(dataDir, [], { binary });
  const db = await (binary ? await releasedClientOf(binary) : NoriClient).connect({ endpoints: [node.rpc] });
  try {
    return await use(db);
  } finally {
    await db.close();
    await node.stop();
  }
};

const prepare = (dataDir: string, ...flags: string[]) => norikv(['prepare-copy', '--data-dir', dataDir, ...flags]);

test.skipIf(lacking(hasReleased(LATEST.commit), 'fetch the full git history (git fetch --unshallow)'))(
  'the latest release starts on its prepared copy, with versions above those of the abandoned upgrade',
  OPTIONS,
  () =>
    withDirectory(async (dir) => {
      const binary = await buildReleased(LATEST.commit);
      const [data, copy] = [join(dir, 'data'), join(dir, 'copy')];
      await withNode(data, (db) => db.put('kept', 'v'), binary);
      await cp(data, copy, { recursive: true });
      const abandoned = await withNode(data, async (db) => ({
        token: (await db.lock('lock')).token,
        cursor: (await db.watch({ key: 'lock' }).next()).value!.cursor!,
      }));
      expect(await prepare(copy)).toMatchObject({ code: 0, stderr: '' });
      const check = async (db: NoriClient): Promise<void> => {
        expect((await db.get('kept'))?.version.term).toBe(2);
        await db.put('lock', 'v');
        expect((await db.get('lock'))?.version.term).toBeGreaterThan(abandoned.token.term);
        const resumed = db.watch({ key: 'lock', cursor: abandoned.cursor });
        await expect(resumed.next()).rejects.toMatchObject({ code: 'COMPACTED' });
      };
      await withNode(copy, check, binary);
    }),
);

test('fences the former holder of a lock each time that a copy is used', OPTIONS, () =>
  withDirectory(async (dir) => {
    const [data, copy] = [join(dir, 'data'), join(dir, 'copy')];
    await withNode(data, async () => expect((await prepare(data)).stderr).toContain('DATA_DIR_LOCKED'));
    expect((await prepare(data, '--min-term', '3.5')).code).toBe(2);
    await cp(data, copy, { recursive: true });
    let former = await withNode(data, (db) => db.lock('lock'));
    for (let use = 0; use < 2; use++) {
      await rm(data, { recursive: true });
      await cp(copy, data, { recursive: true });
      await prepare(data);
      former = await withNode(data, async (db) => {
        const lock = await db.lock('lock');
        expect(lock.token.term).toBeGreaterThan(former.token.term);
        expect((await db.txn({ checks: [former.check] })).ok).toBe(false);
        return lock;
      });
    }
  }),
);

test.skipIf(lacking(process.geteuid?.() === 0, 'run the tests as root'))(
  "root leaves only the node's user's files",
  OPTIONS,
  () =>
    withDirectory(async (dir) => {
      await withNode(dir, (db) => db.put('k', 'v'));
      await rm(join(dir, 'LOCK'), { force: true });
      execFileSync('chown', ['-R', '12345:12345', dir]);
      expect(await prepare(dir)).toMatchObject({ code: 0, stderr: '' });
      expect(execFileSync('find', [dir, '!', '-user', '12345'], { encoding: 'utf8' })).toBe('');
    }),
);
