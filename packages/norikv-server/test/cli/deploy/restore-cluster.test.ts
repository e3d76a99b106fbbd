// The decisions of `norikv restore-cluster`, on scripted machines that can fail at every step.
// test/docs/production-page.release.test.ts runs it on real ones.
import { readFileSync } from 'node:fs';
import { beforeEach, expect, test, vi } from 'vitest';
import { Backups } from '../../../src/cli/deploy/backups.js';
import { Fleet } from '../../../src/cli/deploy/fleet.js';
import { Machine } from '../../../src/cli/deploy/machine.js';
import { restoreCluster } from '../../../src/cli/deploy/restore-cluster.js';
import { newRecord, recordsOf } from '../../../src/cli/deploy/restore-record.js';
import { switchCluster } from '../../../src/cli/deploy/switch-cluster.js';
import { CommandFailure } from '../../../src/cli/failure.js';

const idOf = (number) => `${String(number).repeat(12)}000${number}${'f'.repeat(16)}`;
const OLD = idOf(1);
const IDS = ['db1', 'db2', 'db3'];
const BLANK = { version: '1.0.0', archive: '', service: 'stopped', cluster: '', files: '', restore: '', staged: '' };
const CHANGES = /^(stop_for_switch|exchange_data|install_folder start)/;

beforeEach(() => {
  vi.spyOn(Backups.prototype, 'copySecrets').mockResolvedValue();
  return () => vi.restoreAllMocks();
});
const printed = vi.hoisted(() => []);
vi.mock('../../../src/cli/output.js', async (original) => ({
  ...(await original()),
  writeOut: async (text) => void printed.push(text),
}));

const worldOf = (state = { service: 'serving', cluster: OLD, files: 'NORIKV' }) => {
  const disks = new Map(IDS.map((id) => [id, { ...BLANK, lastBackup: '', target: '', replaced: '', ...state }]));
  const world = {
    disks,
    log: [],
    backups: ['b1'],
    plans: [],
    behind: [],
    restored: new Set(),
    successors: [],
    members: IDS,
    cramped: [],
    /** The revision of the users in the serving cluster, and in its latest backup. */
    users: { live: 0, saved: 0 },
    failsAt: () => false,
  };
  const plans = new Map();
  const norikv = (id, disk, words) => {
    const text = words.join(' ');
    if (text.includes('backup list')) {
      const later = text.endsWith('/backups') ? world.successors.map((clusterId) => ({ id: 'b9', clusterId })) : [];
      return { clusterId: OLD, backups: [...world.backups.map((each) => ({ id: each, clusterId: OLD })), ...later] };
    }
    if (words[0] === 'prepare-copy') return {};
    if (words[0] === 'backup') {
      world.users.saved = world.users.live;
      return world.backups.push(`b${world.backups.length + 1}`);
    }
    if (text.includes('--members')) {
      const backup = /--at=(\S+)/.exec(text)?.[1] ?? world.backups.at(-1);
      const plan = { number: world.plans.length, createdAtMs: Date.now(), members: IDS.map((each) => ({ id: each })) };
      plan.users = { id: world.backups.at(-1), revision: world.users.saved };
      const clusterId = idOf(world.plans.push(backup) + 1);
      const named = /--replace-cluster=(\S+)/.exec(text)?.[1] ?? OLD;
      return {
        backup,
        time: '2030-01-01T00:00:00Z',
        at: backup,
        replacesClusterId: words.includes('--replace') ? named : null,
        ...world.groups,
        clusterId,
        plan,
        behind: world.successors.includes(named) ? [{ clusterId: named, backups: 0 }] : world.behind,
      };
    }
    const share = `${plans.get(id)} ${id}`;
    if (world.restored.has(share)) throw new CommandFailure('FAILED_PRECONDITION', 'Already restored from this plan.');
    if (text.includes('--dry-run'))
      return { fitsBeside: !(world.cramped.includes(id) && disk.files), neededBytes: 2, freeBytes: 1 };
    disk.staged = JSON.parse(disk.restore).clusterId;
    disk.users = JSON.parse(plans.get(id)).users.revision;
    world.restored.add(share);
    return {};
  };
  const step = (id, disk, [name, ...words]) => {
    const [, first, second] = words;
    if (name === 'survey')
      return Object.entries(disk)
        .map((pair) => pair.join('='))
        .join('\n');
    if (name === 'with_backups') return JSON.stringify(norikv(id, disk, words));
    if (name === 'begin_restore' && disk.restore !== first)
      Object.assign(disk, { restore: first, staged: '', lastBackup: '' });
    if (name === 'note_last_backup') disk.lastBackup = 'yes';
    if (name === 'stop_for_switch') Object.assign(disk, { target: first, service: 'stopped' });
    if (name === 'exchange_data') {
      expect([...disks.values()].filter((each) => each.cluster === OLD && each.service !== 'stopped')).toEqual([]);
      if (disk.files) disk.replaced += first;
      const cluster = second ? disk.staged : '';
      Object.assign(disk, { cluster, files: cluster && 'NORIKV', staged: '' });
    }
    if (name === 'install_folder' && !words.includes('--check')) disk.service = 'serving';
    if (name === 'remove' && first === '.switching') disk.target = '';
    if (name === 'remove' && first === '.restore') Object.assign(disk, { restore: '', staged: '', lastBackup: '' });
    if (name === 'remove' && first === '.restore/data') disk.staged = '';
    if (name === 'remove' && first === disk.replaced) disk.replaced = '';
    return '';
  };
  const labelOf = ([name, ...words]) => {
    if (name === 'install_folder') return `${name} ${words.includes('--check') ? 'check' : 'start'}`;
    if (name !== 'with_backups') return name;
    if (words[0] === 'backup') return 'last backup';
    return words.includes('--dry-run') || words.includes('list') ? 'read' : 'restore share';
  };
  world.restore = (request = {}, options = {}) => {
    const machines = IDS.map((nodeId) => {
      const config = { nodeId, dataDir: '/data', rpcAdvertise: `${nodeId}:1`, workers: 1, hasDefaultGroups: true };
      const run = async (...words) => {
        const label = `${labelOf(words)} ${nodeId}`;
        if (world.failsAt(label, world.log.push(label))) throw new CommandFailure('UNAVAILABLE', 'Lost.');
        return { stdout: step(nodeId, disks.get(nodeId), words), stderr: '' };
      };
      return new Machine(
        { config, backupEnv: nodeId === 'db1' ? 'DEST=/backups' : undefined },
        { run, put: async (files) => void plans.set(nodeId, files['plan.json']) },
      );
    });
    const folders = machines.map(({ folder }) => folder);
    const fleet = Object.assign(new Fleet({ options: { without: [], ...options }, folders, machines }), {
      status: async ({ id }) => ({
        ready: [...disks.values()].filter(({ service }) => service === 'serving').length > 1,
        clusterId: Buffer.from(disks.get(id).cluster, 'hex'),
      }),
      usersRevision: async () => world.users.live,
      members: async () => world.members,
      untilReady: async () => {},
      reinstate: async () => {},
    });
    const whole = { takesLastBackup: true, confirmed: OLD, ...request };
    return request.switchTo ? switchCluster(fleet, request.switchTo, whole) : restoreCluster(fleet, whole);
  };
  world.refuses = async (problem, ...args) => {
    world.log = [];
    await expect(world.restore(...args)).rejects.toThrow(problem);
    expect(world.log.filter((label) => CHANGES.test(label))).toEqual([]);
  };
  return world;
};

test('the shares are restored, and the old cluster is backed up, before a node is stopped', async () => {
  const world = worldOf();
  await world.restore();
  const steps = world.log
    .map((label) => label.slice(0, -4))
    .filter((name) => CHANGES.test(name) || / share|backup$|job/.test(name));
  expect([...new Set(steps)]).toEqual([
    ...['restore share', 'note_last_backup', 'last backup', 'stop_for_switch', 'exchange_data'],
    ...['install_folder start', 'run_backup_job'],
  ]);
});

test.each([0, 1])('after a failure at any step, a rerun has the same backup and all %i user changes', async (live) => {
  const whole = worldOf();
  whole.users.live = live;
  await whole.restore();
  for (let failing = 1; failing <= whole.log.length; failing++) {
    const world = worldOf();
    world.users.live = live;
    world.failsAt = (_, number) => number === failing;
    await expect(world.restore()).rejects.toThrow('Lost.');
    await world.restore();
    expect(new Set(world.plans), whole.log[failing - 1]).toEqual(new Set(['b1']));
    const done = { cluster: idOf(world.plans.length + 1), service: 'serving', target: '', restore: '', users: live };
    const replaced = expect.stringMatching(new RegExp(`^\\.replaced-\\w+-cluster-${OLD}$`));
    expect([...world.disks.values()]).toMatchObject(IDS.map(() => ({ ...done, replaced })));
  }
});

test.each(['read db3', 'install_folder check db2', 'restore share db3', 'last backup db1'])(
  'a failure of "%s" stops no node',
  async (failing) => {
    const world = worldOf();
    world.failsAt = (label) => label === failing;
    await world.refuses('Lost.');
  },
);

test('data is replaced only with the ID of its cluster, so a repeated command is refused', async () => {
  await worldOf({ cluster: OLD, files: 'NORIKV' }).refuses('--confirm', { confirmed: undefined });
  await worldOf({ files: 'store-0' }).refuses('--confirm', { confirmed: undefined });
  const world = worldOf({});
  await world.restore({ confirmed: undefined });
  await world.refuses('--confirm', { confirmed: undefined });
  await world.refuses('not the one that you confirmed');
});

test('a dry run changes nothing', async () => {
  const world = worldOf();
  const before = structuredClone(world.disks);
  await world.restore({}, { isDryRun: true });
  expect([world.disks, world.backups]).toEqual([before, ['b1']]);
});

test('going back behind an earlier restore needs --at and a confirmation, even on empty machines', async () => {
  const world = worldOf({});
  world.behind = [{ clusterId: idOf(9), backups: 0 }];
  await world.refuses('name the backup with --at');
  await world.refuses('--confirm', { at: 'b1', confirmed: undefined });
  await world.restore({ at: 'b1' });
});

test('an abandoned restore neither counts as an earlier one, nor fixes the backup of a later one', async () => {
  const world = worldOf();
  world.failsAt = (label) => label === 'restore share db3';
  await world.refuses('Lost.');
  Object.assign(world, { failsAt: () => false, backups: ['b1', 'b2'], behind: [{ clusterId: idOf(2), backups: 0 }] });
  await world.restore();
  expect(world.plans).toEqual(['b1', 'b2']);
});

test('once a node is stopped, another request must name its backup', async () => {
  const world = worldOf();
  world.failsAt = (label) => label === 'exchange_data db3';
  await expect(world.restore()).rejects.toThrow('is unfinished');
  await world.refuses('does not continue that', { from: '/elsewhere' });
});

const interruptedAt = async (failing) => {
  const world = worldOf();
  world.failsAt = (label) => failing.test(label);
  await expect(world.restore()).rejects.toThrow('Lost.');
  return Object.assign(world, { failsAt: () => false });
};
const clustersOf = ({ disks }) => Array.from(disks.values(), ({ cluster }) => cluster);

test('a request that is not confirmed leaves an interrupted restore resumable', async () => {
  const world = await interruptedAt(/^last backup/);
  world.backups.push('b2');
  await world.refuses('--confirm', { at: 'b2', confirmed: undefined });
  printed.length = 0;
  await world.restore();
  expect(printed[1]).toMatch(/^Resuming the restore of backup b1 .*later backups, up to b2/s);
  expect(clustersOf(world)).toEqual(IDS.map(() => idOf(2)));
});

test.each([
  [/^last backup/, 'Start over with --at b1.'],
  [/^exchange_data/, 'Start over with --at b1, or add --without db2.'],
])('a restore can start over if a machine is replaced after %s', async (failing, advice) => {
  const world = await interruptedAt(failing);
  Object.assign(world.disks.get('db2'), BLANK, { lastBackup: '', target: '' });
  await world.refuses(advice);
  await world.restore({ at: 'b1' });
  expect(clustersOf(world)).toEqual(IDS.map(() => idOf(3)));
});

test('a switch to the cluster of an interrupted restore uses the shares that are not yet in place', async () => {
  const world = await interruptedAt(/^exchange_data db[23]/);
  await world.restore({ switchTo: idOf(2) });
  expect([...world.disks.values()]).toMatchObject(IDS.map(() => ({ cluster: idOf(2), restore: '', target: '' })));
});

test('a run that only finishes an earlier one does not claim to have gone back to the backup', async () => {
  const world = await interruptedAt(/^run_backup_job/);
  await world.restore();
  expect(printed.at(-1)).toContain('and any writes since an earlier run');
});

test('a restore from an outdated copy succeeds the clusters that only the destination knows', async () => {
  const world = worldOf({});
  world.successors = [idOf(8), idOf(9)];
  await world.refuses(`created cluster ${idOf(9)}`, { from: '/copy' });
  await world.restore({ from: '/copy', at: 'b1', confirmed: idOf(9) });
});

test('the serving cluster gets its last backup although --from has the backups of another', async () => {
  const cluster = 'e'.repeat(32);
  const world = worldOf({ service: 'serving', cluster, files: 'NORIKV' });
  world.failsAt = (label) => label === 'run_backup_job db1';
  await expect(world.restore({ from: '/other', confirmed: cluster })).rejects.toThrow(`--switch-to ${cluster}`);
  expect(world.log).toContain('last backup db1');
});

const COPY = { from: '/production', isCopy: true, confirmed: undefined };

test('a copy is refused in the directory and on the machines of its original', async () => {
  await expect(async () => worldOf({}).restore({ ...COPY, from: '/backups/' })).rejects.toThrow('directory writes to');
  await worldOf().refuses('would replace its original', { ...COPY, confirmed: OLD });
});

test.each([true, false])('an interrupted run with isCopy %s is resumed only as what it was', async (isCopy) => {
  const world = worldOf({});
  printed.length = 0;
  world.failsAt = (label) => label === 'exchange_data db3';
  await expect(world.restore({ ...COPY, isCopy })).rejects.toThrow('is unfinished');
  expect(printed.join().includes('use --copy')).toBe(!isCopy);
  world.failsAt = () => false;
  await world.refuses('does not continue that', { ...COPY, isCopy: !isCopy });
  await world.restore({ ...COPY, isCopy });
  expect([world.plans, world.log.includes('run_backup_job db1')]).toEqual([['b1'], !isCopy]);
});

test('a change in the number of Raft groups is printed before the confirmation', async () => {
  const world = Object.assign(worldOf(), { groups: { backupGroups: 1, groups: 24 } });
  await world.refuses('--confirm', { confirmed: undefined });
  expect(printed.at(-1)).toContain('changes from 1 to 24');
});

test('old data is deleted only on request, and only where there is no room', async () => {
  const world = worldOf();
  world.cramped = ['db2'];
  await world.refuses('--discard-old-data');
  await world.restore({ discardsOldData: true });
  const disks = [...world.disks.values()];
  expect(disks.map(({ replaced }) => replaced !== '')).toEqual([true, false, true]);
  expect(new Set(disks.map(({ cluster }) => cluster))).toEqual(new Set([idOf(3)]));
});

test('members without a folder must be named, because they would keep running', async () => {
  const world = worldOf();
  world.members = [...IDS, 'db4'];
  await world.refuses('also has db4');
  await world.restore({}, { without: ['db4'] });
});

test('the record of format 1 is read and written unchanged, and a newer one is refused', () => {
  const text = readFileSync(new URL('../golden/restore-record-1.jsonl', import.meta.url), 'utf8');
  const [record] = recordsOf([{ restore: '' }, { restore: text }]);
  expect(newRecord(record)).toEqual(JSON.parse(text));
  expect(() => recordsOf([{ restore: '{"format":2}' }])).toThrow('newer release');
});
