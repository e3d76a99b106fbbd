// The choices and the report of `norikv restore`. end-to-end/restore.test.ts runs the restored nodes.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem } from 'nori-io';
import { expect, test } from 'vitest';
import { allGroups } from '../../src/backup/restore/archived-groups.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { openSystemWriter } from '../../src/cli/backup/writer.js';
import { SourceGroups } from '../backup/restore/source-groups.js';
import { norikv, withDirectory } from './norikv.js';

/** Writes a repository whose only backup has one key. It is a recovery, which may omit the other groups. */
const writeRepository = async (dir: string, groupCount: number): Promise<void> => {
  await using source = await SourceGroups.open(groupCount);
  await source.put('key', 'value');
  const [group] = source.machines.keys();
  await source.snapshot(group!);
  const reader = source.reader();
  const writer = await openSystemWriter(new DirectoryStore(nodeFileSystem, dir), reader.backup.clusterId);
  const draft = writer.begin();
  for (const each of allGroups(groupCount)) draft.omit(each);
  draft.restart(group!, reader.backup.groups.get(group!)!.snapshotPosition);
  await draft.addSnapshot(group!, reader.snapshot(group!));
  await draft.commit(reader.backup, { isRecovery: true });
  await writer.close();
};

test.each([
  { from: 96, env: {}, to: 96 },
  { from: 1024, env: {}, to: 24 },
  { from: 96, env: { NORIKV_REPLICATION_GROUPS: '24' }, to: 24 },
])('restores $from groups as $to with $env, and prints the next command', ({ from, env, to }) =>
  withDirectory(async (dir) => {
    const [backups, data] = [join(dir, 'backups'), join(dir, 'my data')];
    await writeRepository(backups, from);
    const { code, text, stderr } = await norikv(['restore', backups, '--data-dir', data, '--node-id', 'db1'], { env });
    expect(code, stderr).toBe(0);
    const identity = JSON.parse(readFileSync(join(data, 'NORIKV'), 'utf8'));
    expect(identity).toMatchObject({ nodeId: 'db1', groups: to });
    expect(stderr.includes(`Raft groups from ${from} to ${to}`)).toBe(from !== to);
    expect(text).toContain(`in ${to} Raft groups`);
    expect(text).toContain(`new cluster ${identity.clusterId}`);
    expect(text).toContain(`\n  norikv start --data-dir '${data}' --node-id db1\n`);
  }),
);
