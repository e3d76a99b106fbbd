// Follows docs/operations/production.md with its own host names, over real ssh and sudo, and makes an operator's slips.
import { execFileSync } from 'node:child_process';
import { platform } from 'node:os';
import { expect, test } from 'vitest';
import { hasReleased } from '../scripts/releases.mjs';
import { runInShell, shellBlocks, untilReady } from './manual-shell.js';
import { lacking, runs } from './prerequisites.js';
import { SSH_MACHINES_CHECK, startSshMachines } from './ssh-machines.js';
import { readText, root } from './workspace.js';

const PAGE = 'docs/operations/production.md';
const [PREPARE, START, USERS, BACKUPS, REHEARSAL, GROW, RESTORE, LOCAL_START] = shellBlocks(PAGE);
const [ROLLING_RESTART] = shellBlocks('docs/operations/upgrade.md');
const ARCHIVE = /norikv-\S+\.tgz/.exec(START)![0];
const PACK = `mkdir ~/package; cp /srv/checkout/package.json ~/package; tar -C ~ -czf ${ARCHIVE} package\n`;
const FEW_GROUPS = `for file in nodes/*/norikv.yaml; do echo 'replication-groups: 2' >> $file; done\n`;
const STORE = `rm -rf stored; mkdir stored; cp -r certs nodes client.env *.key *.token stored\n`;
const BACK_UP = 'on db1 "systemctl restart norikv-backup"\n';

const restore = (flags = ''): string => `${RESTORE.trim()} ${flags}\n`;
const onEach = (numbers: string, command: string): string => `for n in ${numbers}; do on db$n '${command}'; done\n`;

const lacksMachines =
  platform() !== 'linux' ||
  lacking(runs('sh', '-c', SSH_MACHINES_CHECK), 'run as root, with iproute2, openssh-server, sudo and systemd');

test.skipIf(lacksMachines)('the checklist, a rolling restart and two disasters', { timeout: 900_000 }, async () => {
  const { run, fails } = await startSshMachines();
  const clusterId = async () => JSON.parse(await run('norikv status --output json'))[0].clusterId;
  await run(PACK + PREPARE + FEW_GROUPS);
  await fails(`on db3 'mv /etc/systemd /etc/away'; ${START}`, /db3: .*No machine was changed/);
  await run(`on db3 'mv /etc/away /etc/systemd'; [ ! -e /srv/db1/etc/norikv ]`);
  const started = await run(START);
  expect(started.match(/^db\d\.internal:7447 +db\d +ready /gm)).toHaveLength(3);
  expect(started).not.toContain('WARNING');
  await run(USERS + BACKUPS + STORE);
  expect(await run(REHEARSAL)).toMatch(/^paid\nOK /m);
  // One endpoint finds the others by their names.
  await run('norikv status --cluster --endpoints db2.internal:7447');
  const pids = 'cat /srv/db[123]/run/pid';
  const before = (await run(pids)).split('\n');
  await run(`norikv cert node db2\n${ROLLING_RESTART.replace(/ --archive.*/, '')}`);
  expect(new Set([...before, ...(await run(pids)).split('\n')]).size).toBe(6);
  await fails(REHEARSAL, /db2: This folder is from an older copy.*certs\/tls\.crt/);

  // The cluster still serves, with a bad write. Its first backup is damaged, and the second is whole.
  const first = await clusterId();
  await run(`on db1 'truncate -s -1 /mnt/backups/norikv/objects/*'
    ${BACK_UP}norikv put shop:1 overwritten\n${GROW.replace(' db5.internal', '')}`);
  await fails(`on db4 'umount /mnt/backups'; ${restore()}`, 'db4: /mnt/backups is not mounted');
  await run(`on db4 'mount /mnt/backups'`);
  // The start fails on one machine, after the last backup and the exchange of the data.
  await fails(`on db4 'mkdir -p /etc/norikv.yaml.new/norikv.yaml'; ${restore(`--confirm ${first}`)}`, 'is unfinished');
  await fails(`on db4 'rm -r /etc/norikv.yaml.new'; norikv deploy`, 'restore-cluster was interrupted');
  expect(await run(restore())).toContain('Resuming the restore of backup b2');
  expect(await run('norikv --token-file shop.token get shop:1')).toBe('paid');
  await run(`norikv put shop:1 shipped\n${BACK_UP}${STORE}`);
  await fails(restore(`--confirm ${first}`), 'not the one that you confirmed');

  // All machines lose their disks, and the workstation its directory.
  await run(onEach('1 2 3 4', 'systemctl stop norikv; find /var/lib/norikv -mindepth 1 -delete'));
  await run(`cp ${ARCHIVE} stored; cd stored; ${restore('--without db4')}`);
  expect(await run('norikv --token-file shop.token get shop:1')).toBe('shipped');
  // No plaintext and no secret is left behind.
  expect(await run(`on db1 'grep -rl shop:1 /var/lib/norikv /mnt/backups || find /run -name "norikv.*"'`)).toBe('');
});

test.skipIf(lacksMachines)('a restore is undone, with the writes that it dropped', { timeout: 600_000 }, async () => {
  const { run, fails } = await startSshMachines();
  const clusterId = async () => JSON.parse(await run('norikv status --output json'))[0].clusterId;
  await run(`${PACK}norikv prepare db1.internal\n${FEW_GROUPS}${START}${USERS}${BACKUPS}norikv put shop:1 shipped`);
  await fails(`on db1 'umount /mnt/backups; systemctl restart norikv-backup || journalctl; exit 1'`, 'is not mounted');
  const first = await clusterId();
  await fails(`on db1 'mount /mnt/backups'; ${restore()}`, `This would replace cluster ${first}`);
  await run(restore(`--confirm ${first}`));
  const second = await clusterId();
  await run(`norikv restore-cluster --switch-to ${first} --confirm ${second}`);
  expect([await clusterId(), await run('norikv get shop:1')]).toEqual([first, 'shipped']);
  await run(BACK_UP);
});

const lacksRelease = lacksMachines || lacking(hasReleased('8e544579'), 'fetch the git history');

test.skipIf(lacksRelease)(
  'a machine refuses what would harm it, and stays unchanged',
  { timeout: 600_000 },
  async () => {
    const { run, fails } = await startSshMachines();
    const released = (name: string): string =>
      execFileSync('git', ['show', `8e544579:deploy/${name}`], { cwd: root }).toString('base64');
    const deploy = 'norikv deploy --no-start';
    const snapshot = () => run(`on db1 'find /etc /var/lib /mnt -type f -exec cksum {} + | sort'`);
    const refuses = async (slip: string, command: string, problem: string | RegExp, repair: string): Promise<void> => {
      await run(slip);
      const before = await snapshot();
      await fails(command, problem);
      expect(await snapshot()).toBe(before);
      await run(repair);
    };
    await run(`${PACK}norikv prepare db1.internal; ${deploy} --archive ${ARCHIVE}; cp -a . ../stored`);

    const key = '/etc/norikv/data.key';
    await refuses(`on db1 'echo x > ${key}'`, deploy, 'data.key is unusable', `on db1 ': > ${key}'`);
    const zone = `echo 'zone: a' >> nodes/db1/norikv.yaml`;
    await refuses(`on db1 'echo "zone: a" >> /etc/norikv.yaml'`, deploy, 'was edited on this machine', zone);
    await refuses(
      `on db1 'chmod 750 /usr/local/bin'`,
      deploy,
      'go+rX /usr/local/bin',
      `on db1 'chmod 755 /usr/local/bin'`,
    );
    const address = (from: string, to: string) =>
      `sed -i 's/^peer-addr: ${from}/peer-addr: ${to}/' nodes/db1/norikv.yaml`;
    await refuses(address('db1', 'db2'), deploy, /could not start.*--peer-addr/, address('db2', 'db1'));
    await refuses(
      'mkdir ../other; cd ../other; norikv prepare db1.internal',
      `cd ../other; ${deploy}`,
      'another cluster',
      '',
    );
    await refuses(
      'cd ../other; rm -r nodes; norikv prepare a=db1.internal',
      `cd ../other; ${deploy}`,
      'has node db1',
      '',
    );
    const job = (dest: string) => `cp certs/root.token backup.token; norikv prepare --backup-to ${dest}`;
    await refuses(job('/opt/norikv-backups'), deploy, 'would be on the root file system', job('/mnt/backups/norikv'));
    await refuses(`on db1 'umount /mnt/backups'`, deploy, 'is not mounted', `on db1 'mount /mnt/backups'`);

    // The manual of 0.4.0 copies a release's unit into place. That is no edit.
    await run(`on db1 'echo ${released('norikv.service')} | base64 -d > /etc/systemd/system/norikv.service'
    for step in add promote remove; do norikv cert rotate root-token $step; done; ${deploy}
    cmp /srv/checkout/deploy/norikv.service /srv/db1/etc/systemd/system/norikv.service`);
    const older = /older copy.*root-token/;
    await refuses('cd ../stored; norikv cert node db1; norikv prepare', `cd ../stored; ${deploy}`, older, '');
    const oldScript = `cd ../stored/nodes/db1; echo ${released('install-node.sh')} | base64 -d > install.sh`;
    await refuses(
      oldScript,
      `on db1 'PATH=$PATH:/usr/local/bin sh /srv/ops/stored/nodes/db1/install.sh'`,
      'rotated secrets',
      '',
    );
    // Release 0.4.0 has left no history on its machines.
    await refuses(`on db1 'rm /etc/norikv/.installed/history'`, `cd ../stored; ${deploy}`, older, '');
    await run(`cd ../stored; ${deploy} --allow-older`);
  },
);

test.skipIf(platform() !== 'linux')(
  'on one machine, the rehearsal reads the backup',
  { timeout: 300_000 },
  async () => {
    const section = readText(PAGE).split('## On one machine')[1];
    const spans = [...section.matchAll(/`((?:norikv|kill|--from) .*?)`/g)].map(([, line]) => line);
    const [prepare, , neverBootstrap, backup, from, stop] = spans;
    const rehearsal = REHEARSAL.replace(')', ` ${from})`);
    const output = await runInShell(
      [
        ...[
          prepare,
          FEW_GROUPS,
          untilReady(LOCAL_START),
          START.replace(/.*/, ''),
          USERS,
          neverBootstrap,
          backup,
          STORE,
        ],
        ...[
          rehearsal,
          `${rehearsal.trim().replace('shop:1', 'shop:2')} # exit code 3`,
          '[ ! -e stored/.rehearsal ]',
          stop,
        ],
      ].join('\n'),
    );
    expect(output.match(/^paid$/gm)).toHaveLength(1);
    expect(output).toContain('The backup has no key "shop:2"');
  },
);
