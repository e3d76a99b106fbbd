// The latest release works with a repository whose logs this build has merged.
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { Keyring, nodeFileSystem, systemClock } from 'nori-io';
import { Credentials } from 'norikv-client';
import { expect, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { openWriter } from '../../src/backup/repository/writer.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { takeBackup } from '../../src/backup/take/take-backup.js';
import { withBackupSource } from '../../src/cli/backup/remote-source.js';
import { EAGER_MERGES } from '../backup/repository/archive.js';
import { exported, keyVariables } from '../backup/repository/golden-repository.js';
import { buildReleased, hasReleased, LATEST, releasedClientOf } from '../cluster/released-build.js';
import { KEY_A } from '../encryption-keys.js';
import { environment, NodeProcess } from '../node-process.js';
import { norikv, withDirectory } from './norikv.js';

const { commit } = LATEST;

test.skipIf(lacking(hasReleased(commit), 'fetch the full git history (git fetch --unshallow)')).each([
  ['plaintext', 'plaintext'],
  ['encrypted', KEY_A],
])(
  'the latest release verifies, continues, prunes and restores %s backups with merges',
  { timeout: 180_000 },
  (_, line) =>
    withDirectory(async (dir) => {
      const binary = await buildReleased(commit, dir);
      const node = await NodeProcess.start(join(dir, 'data'), [], { binary });
      const db = await (await releasedClientOf(binary)).connect({ endpoints: [node.rpc] });
      const backups = join(dir, 'backups');
      const env = { NORIKV_ENDPOINTS: node.rpc, ...keyVariables(line) };
      const released = async (...args) =>
        (await promisify(execFile)(process.execPath, [binary, ...args], { env: environment(env) })).stdout;
      const exportedByRelease = async (...args) => (await released('export', ...args)).trimEnd().split('\n').sort();
      const { current: key, keys } = Keyring.from(line);
      let round = 0;
      const backUp = (count) =>
        withBackupSource(
          {
            endpoints: [node.rpc],
            timeoutMs: 10_000,
            credentials: async () => new Credentials({ endpoints: [node.rpc] }, {}),
          },
          async (source) => {
            const shared = { clusterId: (await source.layout()).clusterId, clock: systemClock, randomBytes };
            const holder = { host: 'test', pid: process.pid, isAlive: () => true };
            const store = new DirectoryStore(nodeFileSystem, backups);
            const writer = await openWriter(store, { ...shared, holder, key, keys, mergeLimits: EAGER_MERGES });
            for (let n = 0; n < count; n++) {
              await Promise.all([db.increment('counter'), db.put(`key ${++round}`, 'value')]);
              expect((await takeBackup({ ...shared, source, writer })).backup.kind).toBe('incremental');
            }
            await writer.close();
            expect(Math.max(...Array.from(writer.latest.groups.values(), ({ logPieces }) => logPieces))).toBeLessThan(
              8,
            );
            return exportedByRelease();
          },
        );
      try {
        await db.put('unchanged', 'value');
        await released('backup', backups);
        const earlier = await backUp(10);
        const later = await backUp(21);
        await released('verify', backups);
        expect(await exportedByRelease('--from', backups, '--at', 'b11')).toEqual(earlier);
        expect(await exportedByRelease('--from', backups)).toEqual(later);

        expect(await released('backup', backups)).toContain('incremental');
        expect(await released('backup', 'prune', backups, '--keep-days', '0')).toContain('Removed 32 backups');
        const last = await backUp(9);
        expect(await norikv(['verify', backups], { env })).toMatchObject({ code: 0 });
        const rows = await exported(['--from', backups], env);
        expect(rows.map((row) => row.replace(',"more":true', ''))).toEqual(last);

        await released('restore', backups, '--node-id', 'copy', '--data-dir', join(dir, 'copy'));
        const copy = await NodeProcess.start(join(dir, 'copy'), ['--node-id', 'copy'], { binary });
        expect(await exportedByRelease('--endpoints', copy.rpc).finally(() => copy.stop())).toEqual(last);
      } finally {
        await db.close();
        await node.stop();
      }
    }),
);
