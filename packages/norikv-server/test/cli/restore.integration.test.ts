// The choices and the report of `norikv restore`. cluster/restore.e2e.test.ts runs the restored nodes.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem, systemClock } from 'nori-io';
import { expect, test } from 'vitest';
import { AtomicFile } from '../../src/adapters/storage/atomic-file.js';
import { allGroups } from '../../src/backup/restore/archived-groups.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { openSystemWriter } from '../../src/cli/backup/writer.js';
import { loadNodeConfig } from '../../src/cli/node-options.js';
import { startCommand as startCommandLine } from '../../src/cli/start.js';
import { MetaGroup } from '../../src/core/meta/meta-group.js';
import { relatedValue, SourceGroups } from '../backup/restore/source-groups.js';
import { KEY_A } from '../encryption-keys.js';
import { norikv, withDirectory } from './norikv.js';

/** Writes a repository whose only backup has one key. It is a recovery, which may omit the other groups. */
const writeRepository = async (
  dir: string,
  groupCount: number,
  isSourceEncrypted = false,
  value = 'value',
  hasDefaultGroup = false,
): Promise<void> => {
  await using source = await SourceGroups.open(groupCount);
  await source.put('key', value);
  await commitBackup(dir, source, { isSourceEncrypted, hasDefaultGroup });
};

/** Writes the first group that has a key. */
const commitBackup = async (dir: string, source: SourceGroups, header = {}): Promise<void> => {
  const [group] = source.machines.keys();
  await source.snapshot(group!);
  const reader = source.reader();
  const writer = await openSystemWriter(new DirectoryStore(nodeFileSystem, dir), reader.backup.clusterId);
  const draft = writer.begin();
  for (const each of allGroups(reader.backup.groupCount)) draft.omit(each);
  draft.restart(group!, reader.backup.groups.get(group!)!.snapshotPosition);
  await draft.addSnapshot(group!, reader.snapshot(group!));
  await draft.commit({ ...reader.backup, ...header }, { isRecovery: true });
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
    const { code, text, stderr } = await norikv(
      ['restore', backups, '--copy', '--data-dir', data, '--node-id', 'db1'],
      { env },
    );
    expect(code, stderr).toBe(0);
    const identity = JSON.parse(readFileSync(join(data, 'NORIKV'), 'utf8'));
    expect(identity).toMatchObject({ nodeId: 'db1', groups: to });
    expect(stderr.includes(`Raft groups from ${from} to ${to}`)).toBe(from !== to);
    expect(text).toContain(`in ${to} Raft groups`);
    expect(text).toContain(`new cluster ${identity.clusterId}`);
    // A copy may be a rehearsal, beside a cluster that keeps its clients and backups.
    expect(text).toContain("It is separate from the backup's cluster");
    expect(text).not.toMatch(/former cluster|Stop all nodes/);
    expect(text).toContain(`\n  norikv start --data-dir '${data}' --node-id db1\n`);
  }),
);

test('a default group stays one in up to three members, and a chosen one in any number', () =>
  withDirectory(async (dir) => {
    const [byDefault, chosen, data, file] = ['default', 'chosen', 'data', 'plan'].map((name) => join(dir, name));
    await writeRepository(byDefault, 1, false, 'value', true);
    await writeRepository(chosen, 1);
    const plan = async (backups: string, members: string, ...flags: string[]) =>
      JSON.parse((await norikv(['restore', backups, '--copy', '--members', members, ...flags])).text);
    const plans = await Promise.all([
      plan(byDefault, 'a:1,b:1,c:1'),
      plan(byDefault, 'a:5,b:5'),
      plan(byDefault, 'a:1', '--replication-groups', '1'),
      plan(chosen, 'a:5,b:5'),
    ]);
    expect(plans.map(({ groups, hasDefaultGroup = false }) => `${groups.length} ${hasDefaultGroup}`)).toEqual([
      '1 true',
      '30 false',
      '1 false',
      '1 false',
    ]);
    writeFileSync(file, JSON.stringify(plans[0]));
    const { code, stderr } = await norikv(['restore', byDefault, '--plan', file, '--node-id', 'b', '--data-dir', data]);
    expect(code, stderr).toBe(0);
    const meta = await MetaGroup.open(new AtomicFile(nodeFileSystem, join(data, 'store-0/meta')), systemClock);
    expect(meta.state.hasDefaultGroup).toBe(true);
  }));

test('the backup of an encrypted cluster needs a stored data key, or an explicit choice of plaintext', () =>
  withDirectory(async (dir) => {
    const [backups, data, key, config] = ['backups', 'data', 'data.key', 'norikv.yaml'].map((name) => join(dir, name));
    await writeRepository(backups, 1, true);
    writeFileSync(key, KEY_A);
    writeFileSync(config, `data-dir: ${data}\n`);
    const restore = (...flags: string[]) => norikv(['restore', backups, '--copy', '--config', config, ...flags]);
    expect(await restore()).toMatchObject({ code: 1, stderr: expect.stringMatching(/RESTORE_REFUSED.*credential/) });
    expect(await restore('--data-unencrypted', '--data-encryption-key-file', key)).toMatchObject({ code: 2 });
    const generated = await restore('--data-encryption-key-command', 'sh -c "head -c 32 /dev/urandom | base64"');
    expect(generated).toMatchObject({ code: 2, stderr: expect.stringContaining('not generate one') });
    expect(existsSync(data)).toBe(false);
    expect(await restore('--data-unencrypted')).toMatchObject({ code: 0 });
  }));

test('a plan is restored once for each node, and only with its ID and a data key', () =>
  withDirectory(async (dir) => {
    const [backups, data, plan] = ['backups', 'data', 'my plan'].map((name) => join(dir, name));
    await writeRepository(backups, 2, true);
    const planned = await norikv(['restore', backups, '--replace', '--members', 'n1=a:2,n2=b', '--members', 'n3=c']);
    expect(planned.stderr).toMatch(/^n1 +a +2 +2 .*--plan plan.json .* --data-encryption-key-file/ms);
    writeFileSync(plan, planned.text);
    const restore = (...flags: string[]) => norikv(['restore', backups, '--plan', plan, '--data-dir', data, ...flags]);
    expect((await restore()).stderr).toContain('no node ID is set');
    expect((await restore('--node-id', 'n1')).stderr).toContain('encrypted at rest');
    const { text } = await restore('--node-id', 'n1', '--data-unencrypted');
    expect(text).toMatch(/one of 3 members.*--node-id n1 --zone a --workers 2 --join GOSSIP_ADDRESSES/s);
    rmSync(data, { recursive: true });
    expect((await restore('--node-id', 'n1', '--data-unencrypted')).stderr).toContain('already been restored');
  }));

test('a dry run proves a restore over a node that still has its data, and changes nothing', () =>
  withDirectory(async (dir) => {
    const [backups, data, plan, key] = ['backups', 'data', 'plan.json', 'data.key'].map((name) => join(dir, name));
    await writeRepository(backups, 1, true);
    const [old] = readdirSync(join(backups, 'objects'));
    await writeRepository(backups, 2, true, 'other');
    truncateSync(join(backups, 'objects', old), 10);
    writeFileSync(key, KEY_A);
    mkdirSync(data);
    writeFileSync(join(data, 'NORIKV'), 'damaged');
    const run = (...flags: string[]) => norikv(['restore', backups, '-o', 'json', ...flags]);
    const choose = (...flags: string[]) => run('--dry-run', '--replace', '--members', 'n1', ...flags);
    const [damaged, keyless, chosen] = await Promise.all([choose('--at', 'b1'), choose('--check-data-key'), choose()]);
    expect(damaged.stderr).toContain('BACKUP_CORRUPT');
    expect(keyless.stderr).toContain('encrypted at rest');
    const { plan: planned, ...facts } = JSON.parse(chosen.text);
    const own = 'a'.repeat(32);
    expect(facts).toMatchObject({ at: `${own}/b2`, isLatest: true, replacesClusterId: own, behind: [] });

    writeFileSync(plan, JSON.stringify(planned));
    const node = ['--plan', plan, '--node-id', 'n1', '--data-dir', data];
    const withKey = [...node, '--data-encryption-key-file', key];
    const check = async () => JSON.parse((await run(...withKey, '--dry-run')).text);
    expect((await run(...node, '--dry-run')).stderr).toContain('encrypted at rest');
    expect(await check()).toMatchObject({
      state: 'occupied',
      existing: { clusterId: null, bytes: 7 },
      fitsBeside: true,
    });
    expect(readdirSync(data)).toEqual(['NORIKV']);
    rmSync(data, { recursive: true });
    expect(JSON.parse((await run(...withKey)).text).clusterId).toBe(facts.clusterId);
    expect(await check()).toMatchObject({ state: 'restored' });
    rmSync(data, { recursive: true });
    const [again, next] = await Promise.all([run(...withKey, '--dry-run'), choose()]);
    expect(again.stderr).toContain('already been restored');
    expect(JSON.parse(next.text)).toMatchObject({ behind: [{ clusterId: facts.clusterId }], plan: { restorePlan: 3 } });
  }));

test('a dry run does not understate keys that compress less well in more groups', () =>
  withDirectory(async (dir) => {
    const [backups, data] = [join(dir, 'backups'), join(dir, 'data')];
    await using source = await SourceGroups.open(1, 'lz4');
    for (let i = 0; i < 4000; i++) await source.put(`order:${1e6 + i}`, relatedValue(i));
    await commitBackup(backups, source);
    const flags = ['--copy', '--data-dir', data, '--node-id', 'n1', '--replication-groups', '24', '-o', 'json'];
    const { neededBytes } = JSON.parse((await norikv(['restore', backups, ...flags, '--dry-run'])).text);
    expect(existsSync(data)).toBe(false);
    expect(neededBytes).toBeGreaterThan(JSON.parse((await norikv(['restore', backups, ...flags])).text).bytes);
  }));

test('a member starts with the printed command, and a lost backup is explained by the plan', () =>
  withDirectory(async (dir) => {
    const [backups, data, plan] = ['backups', 'data', 'plan.json'].map((name) => join(dir, name));
    await writeRepository(backups, 1);
    await writeRepository(backups, 1);
    writeFileSync(plan, (await norikv(['restore', backups, '--copy', '--members', 'n1,n2,n3', '--at', 'b1'])).text);
    const restore = (id: string) =>
      norikv(['restore', backups, '--plan', plan, '--data-dir', `${data}-${id}`, '--node-id', id, '-o', 'json']);
    const { startCommand } = JSON.parse((await restore('n1')).text);
    const command = startCommand.replace('GOSSIP_ADDRESSES', '127.0.0.1:7449,127.0.0.2:7449,127.0.0.3:7449');
    const flags = startCommandLine()
      .action(() => {})
      .parse(command.split(' ').slice(2), { from: 'user' })
      .opts();
    expect((await loadNodeConfig(flags)).config).toMatchObject({ nodeId: 'n1' });

    await norikv(['backup', 'prune', backups, '--keep-days', '0']);
    const stderr = expect.stringMatching(/BACKUP_NOT_FOUND: The plan is for backup b1 of cluster .* write a new plan/);
    expect(await restore('n2')).toMatchObject({ code: 1, stderr });
  }));
