// Follows docs/operations/production.md with its own host names, over real ssh and sudo, and makes an operator's slips.
import { execFileSync } from 'node:child_process';
import { platform } from 'node:os';
import { IS_SOAK } from 'nori-testkit';
import { expect, test } from 'vitest';
import { hasReleased } from '../../scripts/releases.mjs';
import { runInShell, shellBlocks } from '../support/manual-shell.js';
import { lacking, runs } from '../support/prerequisites.js';
import { readText, root } from '../support/workspace.js';
import { SSH_MACHINES_CHECK, startSshMachines } from './ssh-machines.js';

const PAGE = 'docs/operations/production.md';
const [PREPARE, START, USERS, BACKUPS, REHEARSAL, LOCAL_START] = shellBlocks(PAGE);
const [GROW, RESTORE] = shellBlocks('docs/operations/backup.md').filter((block) =>
  /norikv (prepare|restore-cluster) /.test(block),
);
const [ROLLING_RESTART] = shellBlocks('docs/operations/upgrade.md');
const ARCHIVE = /norikv-\S+\.tgz/.exec(START)![0];
const PACK = `mkdir ~/package; cp /srv/checkout/package.json ~/package; tar -C ~ -czf ${ARCHIVE} package\n`;
const FEW_GROUPS = `for file in nodes/*/norikv.yaml; do echo 'replication-groups: 2' >> $file; done\n`;
const STORE = `rm -rf stored; mkdir stored; cp -r certs nodes client.env *.key *.token stored\n`;
const BACKUP_TO = '--backup-to /mnt/backups/norikv\n';
const BACK_UP = 'on db1 "systemctl restart norikv-backup"\n';

const restore = (flags = ''): string => `${RESTORE.trim()} ${flags}\n`;
const install = (dir: string, flags = '--no-program'): string =>
  `on db1 'sh /srv/ops/${dir}/nodes/db1/install.sh --no-start ${flags}'`;

const lacksMachines =
  platform() !== 'linux' ||
  lacking(runs('sh', '-c', SSH_MACHINES_CHECK), 'run as root, with iproute2, openssh-server, sudo and systemd');

const clusterIdOf = (output: string): string => /^OK .*luster ([0-9a-f]{32})/m.exec(output)![1];

test.skipIf(lacksMachines)('the checklist, a rolling restart and a restore', { timeout: 900_000 }, async () => {
  const { run, fails } = await startSshMachines();
  await run(PACK + PREPARE + FEW_GROUPS);
  await fails(`on db3 'mv /etc/systemd /etc/away'; ${START}`, /db3: .*No machine was changed/);
  await run(`on db3 'mv /etc/away /etc/systemd'; [ ! -e /srv/db1/etc/norikv ]`);
  // One endpoint finds the others by their names.
  const started = await run(START.replace('--cluster', '--cluster --endpoints db2.internal:7447'));
  expect(started.match(/^db\d\.internal:7447 +db\d +ready /gm)).toHaveLength(3);
  expect(started).not.toContain('WARNING');
  expect(await run(USERS + BACKUPS + STORE + REHEARSAL)).toMatch(/^paid\nOK /m);

  const pids = 'cat /srv/db[123]/run/pid';
  const before = (await run(pids)).split('\n');
  await run(ROLLING_RESTART.replace(/ --archive.*/, ''));
  expect(new Set([...before, ...(await run(pids)).split('\n')]).size).toBe(6);

  // The cluster still serves, and the workstation has lost its directory.
  await run(
    `norikv put shop:1 overwritten; norikv user remove prometheus; cp ${ARCHIVE} stored; cd stored; ${GROW.replace(' db5.internal', '')}`,
  );
  await run(`cd stored; ${restore(`--confirm ${clusterIdOf(started)}`)}`);
  expect(await run('norikv --endpoints db4.internal:7447 --token-file shop.token get shop:1')).toBe('paid');
  await fails('norikv --token-file prometheus.token get shop:1', 'UNAUTHENTICATED');
  // No plaintext and no secret is left behind.
  expect(await run(`on db1 'grep -rl shop:1 /var/lib/norikv /mnt/backups || find /run -name "norikv.*"'`)).toBe('');
});

test.skipIf(!IS_SOAK || lacksMachines)(
  'a restore resumes, is undone, and follows another',
  { timeout: 900_000 },
  async () => {
    const { run, fails } = await startSshMachines();
    const first = clusterIdOf(await run(`${PACK}norikv prepare db1.internal\n${FEW_GROUPS}${START}`));
    await run(`cp certs/root.token backup.token; norikv prepare ${BACKUP_TO}norikv deploy`);
    await fails(
      `on db1 'umount /mnt/backups'; norikv deploy; on db1 'systemctl restart norikv-backup || journalctl; exit 1'`,
      'may be unmounted',
    );
    // The first backup is damaged, and the second is whole.
    await run(`on db1 'mount /mnt/backups'; ${BACK_UP}on db1 'truncate -s -1 /mnt/backups/norikv/objects/*'
    norikv put shop:1 paid; ${BACK_UP}norikv put shop:1 shipped`);
    // The start fails, after the last backup and the exchange of the data.
    await fails(
      `on db1 'mkdir -p /etc/norikv.yaml.new/norikv.yaml'; ${restore(`--confirm ${first}`)}`,
      'is unfinished',
    );
    await fails(`on db1 'rm -r /etc/norikv.yaml.new'; ${install('cluster')}`, 'restore-cluster was interrupted');
    const second = clusterIdOf(await run(restore()));
    expect(await run('norikv get shop:1')).toBe('paid');

    await run(`norikv restore-cluster --switch-to ${first} --confirm ${second} --no-last-backup`);
    await run(`on db1 'systemctl stop norikv; find /var/lib/norikv -mindepth 1 -delete'`);
    await fails('norikv deploy', 'no machine has data');
    await run(restore());
    expect(await run('norikv get shop:1')).toBe('shipped');
  },
);

test.skipIf(!IS_SOAK || lacksMachines)(
  'a continuous backup, a restore beside it, and a copy',
  { timeout: 900_000 },
  async () => {
    const { run, fails } = await startSshMachines();
    const first = clusterIdOf(await run(`${PACK}norikv prepare db1.internal\n${START}`));
    const scheduled = await run(`${USERS}norikv prepare --continuous ${BACKUP_TO}norikv deploy`);
    expect(scheduled).not.toContain('--restart');
    const untilBackups = (count: number): string =>
      `until [ "$(on db1 'grep -c ^OK /var/log/follower')" -ge ${count} ]; do sleep 1; done\n`;
    const follower = `on db1 'cat /run/follower'`;
    const pid = await run(untilBackups(1) + follower);
    expect(await run(`norikv deploy > /dev/null; ${follower}`)).toBe(pid);
    await run(`norikv put shop:1 shipped; ${BACK_UP}${restore(`--confirm ${first}`)}${untilBackups(2)}`);
    expect(await run('norikv get shop:1')).toBe('shipped');
    expect(
      await run(
        `norikv key add backup.key; norikv deploy; ${untilBackups(3)}${BACK_UP}${REHEARSAL.replace('stored', '.')}`,
      ),
    ).toMatch(/^shipped$/m);
    await run('norikv prepare --no-continuous; norikv deploy; [ ! -e /srv/db1/run/follower ]');

    const copy = `norikv restore-cluster --from /mnt/backups/norikv --copy --archive ${ARCHIVE}`;
    const files = `on db1 'find /mnt/backups -type f -exec cksum {} + | sort'`;
    const before = await run(files);
    const staging = 'cd ../staging; . ./client.env;';
    await run(`mkdir ../staging; cp backup.key ${ARCHIVE} ../staging; cd ../staging; norikv prepare db4.internal`);
    expect(clusterIdOf(await run(staging + copy)).slice(16)).not.toBe(first.slice(16));
    expect(await run(`${staging} norikv get shop:1`)).toBe('shipped');
    await fails(`${staging} norikv --token-file ../cluster/shop.token get shop:1`, 'UNAUTHENTICATED');
    expect(await run(files)).toBe(before);
  },
);

const lacksRelease = lacksMachines || lacking(hasReleased('8e544579'), 'fetch the git history');

test.skipIf(lacksRelease)('install.sh refuses what would harm a machine', { timeout: 600_000 }, async () => {
  const { run, fails } = await startSshMachines();
  const released = (name: string): string =>
    `echo ${execFileSync('git', ['show', `8e544579:deploy/${name}`], { cwd: root }).toString('base64')} | base64 -d`;
  const snapshot = `on db1 'find /etc /var/lib /mnt -type f -exec cksum {} + | sort'`;
  const refuses = async (slip: string, command: string, problem: string | RegExp, repair = ''): Promise<void> => {
    await fails(`(${slip}); ${snapshot} > ~/before; ${command}`, problem);
    await run(`${snapshot} | cmp - ~/before; ${repair}`);
  };
  const onDb1 = (command: string): string => `on db1 '${command}'`;
  const edit = (script: string, file = 'norikv.yaml'): string => `sed -i '${script}' nodes/db1/${file}`;
  await run(`${PACK}norikv prepare db1.internal db2.internal; cp certs/root.token backup.token
    norikv prepare ${BACKUP_TO}norikv deploy --no-start --without db2 --archive ${ARCHIVE}; cp -a . ../stored`);

  const [whole, quick, stored] = [install('cluster', ''), install('cluster'), install('stored')];
  const key = '/etc/norikv/data.key';
  await refuses(onDb1(`echo x > ${key}`), whole, 'data.key is unusable', onDb1(`: > ${key}`));
  await refuses(onDb1('chmod 750 /usr/local/bin'), whole, 'go+rX /usr/local/bin', onDb1('chmod 755 /usr/local/bin'));
  await refuses(edit('/^peer/s/db1/db2/'), whole, /could not start.*--peer-addr/, edit('/^peer/s/db2/db1/'));
  await refuses(onDb1('echo zone: a >> /etc/norikv.yaml'), quick, 'was edited on this machine', edit('$a zone: a'));
  await refuses(':', quick.replace('nodes/db1', 'nodes/db2'), 'has node db1');
  await refuses('mkdir ../other; cd ../other; norikv prepare db1.internal', install('other'), 'another cluster');
  const move = (from: string, to: string): string => edit(`s#=/${from}/#=/${to}/#`, 'norikv-backup.env');
  await refuses(move('mnt', 'opt'), quick, 'would be on the root file system', move('opt', 'mnt'));
  await refuses(onDb1('umount /mnt/backups'), quick, 'is not mounted', onDb1('mount /mnt/backups'));

  // The manual of 0.4.0 copies a release's unit into place. That is no edit.
  const unit = '/etc/systemd/system/norikv.service';
  await run(`${onDb1(`${released('norikv.service')} > ${unit}`)}; norikv cert rotate root-token add; norikv prepare
    ${quick}; cmp /srv/checkout/deploy/norikv.service /srv/db1${unit}`);
  await refuses(':', stored, /older copy.* norikv\.yaml/);
  await refuses(onDb1('rm /etc/norikv/.installed/history'), stored, /older copy.*root-token/);
  await run(install('stored', '--no-program --allow-older'));
});

test.skipIf(platform() !== 'linux')(
  'on one machine, a rehearsal misses a key, and cleans up',
  { timeout: 300_000 },
  async () => {
    const section = readText(PAGE).split('## On one machine')[1];
    const spans = [...section.matchAll(/`((?:norikv|kill|--from) .*?)`/g)].map(([, line]) => line);
    const [prepare, , initBackups, backup, from, stop] = spans;
    const rehearsal = REHEARSAL.replace(')', ` ${from})`);
    const steps = [prepare, FEW_GROUPS, LOCAL_START, START.replace(/.*/, ''), USERS, initBackups, backup];
    const missing = `${rehearsal.trim().replace('shop:1', 'shop:2')} # exit code 3`;
    const output = await runInShell([...steps, STORE, missing, '[ ! -e stored/.rehearsal ]', stop].join('\n'));
    expect(output).toMatch(/^Keys in the backup: 1\n.*The backup has no key "shop:2"/m);
  },
);
