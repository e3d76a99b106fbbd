// Repositories of each format verify and restore. NORI_UPDATE_GOLDEN=backups-N writes a missing one; existing files are
// never changed.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { Keyring, nodeFileSystem, systemClock } from 'nori-io';
import { IS_LONG } from 'nori-testkit';
import { expect, test } from 'vitest';
import { Destination } from '../../../src/backup/repository/destination.js';
import { Repository } from '../../../src/backup/repository/repository.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { readKeys } from '../../../src/backup/restore/read-keys.js';
import { DirectoryStore } from '../../../src/backup/stores/directory-store.js';
import { UserTable } from '../../../src/domain/users/user-table.js';
import { norikv, withDirectory } from '../../cli/norikv.js';
import { launchNode } from '../../cluster/launch.js';
import { collect } from './archive.js';
import {
  exported,
  hasFiveReplicas,
  hasSplit,
  hasSuccessor,
  keyOfGolden,
  keyVariables,
  makeGolden,
  unpackGolden,
} from './golden-repository.js';

const FOLDER = fileURLToPath(new URL('./golden', import.meta.url));

const set = process.env.NORI_UPDATE_GOLDEN;
if (set?.startsWith('backups-') === true && !existsSync(join(FOLDER, `${set}.br`))) {
  await makeGolden(join(FOLDER, `${set}.br`));
}

const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');

/** An exported row, with its key and value as hex. */
const decodeRow = (line: string): unknown[] => {
  const row = JSON.parse(line);
  const field = (name: string): string => hex(Buffer.from(row[name] ?? Buffer.from(row[`${name}Base64`], 'base64')));
  return [field('key'), field('value'), row.version.term, row.version.index, row.expiresAtMs ?? 0];
};

/** Starting a node takes most of the time, so the short form does it for the oldest and the newest repository. */
const STARTED = ['backups-1.br', 'backups-2-level-13-5df5dea6-split-successor.br'];

test.each(readdirSync(FOLDER))('%s: is whole, and restores every key and user', (name) =>
  withDirectory(async (dir) => {
    const store = new DirectoryStore(nodeFileSystem, join(dir, 'backups'));
    const golden = await unpackGolden(join(FOLDER, name), store.location);
    const { keys } = Keyring.from(keyOfGolden(name));
    const destination = await Destination.open(store);
    const kindsByCluster = [['full', 'incremental', hasSplit(name) ? 'full' : 'incremental']];
    if (hasSuccessor(name)) kindsByCluster.push(['full', 'incremental']);
    const reports = destination.succession.map((id) => verifyRepository(destination.storeOf(id), { keys }));
    expect(await Promise.all(reports)).toMatchObject(
      kindsByCluster.map((kinds) => ({ backups: kinds.map((kind) => ({ kind, isWhole: true })), damage: [] })),
    );

    const backups = await destination.list();
    expect(backups.map(({ id }) => id)).toEqual(Object.keys(golden.rows));
    for (const { id, clusterId } of backups) {
      const repository = await Repository.open(destination.storeOf(clusterId));
      const reader = await repository.read(id, keys);
      const batches = readKeys({ reader, prefix: undefined, tempDir: dir, fs: nodeFileSystem, clock: systemClock });
      const rows = (await collect(batches))
        .flat()
        .map(({ key, value, version, expiresAtMs }) => [
          hex(key),
          hex(value),
          version.term,
          version.index,
          expiresAtMs,
        ]);
      expect(rows.sort(), id).toEqual(golden.rows[id]!.map(decodeRow).sort());
      expect(reader.backup.hasDefaultGroup ?? false, id).toBe(hasSplit(name) && ['b1', 'b2'].includes(id));
      expect(reader.backup.replicationFactor, id).toBe(hasFiveReplicas(name) && id !== 'b1' ? 5 : undefined);
      const user = UserTable.decode(reader.backup.users).userOfToken(golden.tokenHash);
      expect(user?.name).toBe(id === 'b1' ? undefined : 'shop');
    }

    if (!IS_LONG && set === undefined && !STARTED.includes(name)) return;
    const mode = ['--copy', '--users-at', 'latest'];
    const restored = await norikv(
      ['restore', store.location, ...mode, '--data-dir', join(dir, 'data'), '--node-id', 'n1'],
      {
        env: keyVariables(keyOfGolden(name)),
      },
    );
    expect([restored.code, restored.text], restored.stderr).toEqual([0, expect.stringContaining('1 user')]);
    const node = await launchNode(join(dir, 'data'), ['--node-id', 'n1']);
    const lines = await exported(['--endpoints', node.rpc]).finally(() => node.kill());
    expect(lines.map(decodeRow)).toEqual(Object.values(golden.rows).at(-1)!.map(decodeRow));
  }),
);
