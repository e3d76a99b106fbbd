// Follows docs/operations/production.md. Each machine is a directory with a loopback address. Small scripts stand in
// for ssh, and for the programs that need root: they move the system's paths into that directory, and run what the
// systemd units would.
import { platform } from 'node:os';
import { expect, test } from 'vitest';
import { runInShell, shellBlocks, untilReady } from './manual-shell.js';
import { readText } from './workspace.js';

const PROGRAMS: Readonly<Record<string, string>> = {
  scp: 'to=$HOME/$(echo "$2" | tr -d :); mkdir -p "$to"; cp "$1" "$to"',
  ssh: `[ "$1" != -t ] || shift
    mkdir -p "$HOME/$1"; cd "$HOME/$1"; shift
    unset NORIKV_ENDPOINTS NORIKV_CERTS_DIR NORIKV_TOKEN_FILE
    exec sh -c "$(echo "$*" | relocate)"`,
  relocate: 'exec sed -E "s#/(etc|var/lib|mnt)/#$PWD&#g" "$@"',
  sudo: `export MACHINE="$PWD"
    if [ "$1" = sh ]; then relocate -i "$2" $(ls norikv-node/*.yaml norikv-node/*.env 2> /dev/null); fi
    exec "$@"`,
  npm: '[ -e "$3" ]',
  id: 'if [ "$1" = -u ]; then echo 0; else [ -e "$MACHINE/user" ]; fi',
  useradd: 'mkdir "$MACHINE/user"',
  install: `for word; do case $word in "$HOME"/*) ;; /*) exit 1 ;; esac; done
    command -p install $(echo "$*" | sed -E "s/-o [a-z]+//")`,
  // A node that fails ends the whole script.
  systemctl: `cd "$MACHINE"
    case "$*" in
      'enable --now --no-block norikv')
        [ ! -e pid ] || exit 0
        (norikv start --config etc/norikv.yaml & echo $! > pid; wait $! || kill $SCRIPT; rm pid) < /dev/null >> log 2>&1 &
        until [ -s pid ]; do sleep 0.1; done ;;
      'stop norikv') [ ! -e pid ] || kill "$(cat pid)"; while [ -e pid ]; do sleep 0.1; done ;;
      'start norikv-backup') set -a; . etc/norikv-backup.env; norikv backup "$DEST" --keep-days 14 ;;
    esac`,
};

const setUp = (programs: Readonly<Record<string, string>>): string =>
  Object.entries(programs)
    .map(([name, text]) => `cat > bin/${name} <<'END'\n#!/bin/sh\nset -e\n${text}\nEND\nchmod +x bin/${name}\n`)
    .join('');

const BLOCKS = shellBlocks('docs/operations/production.md');
const [PREPARE, START, USERS, BACKUPS, REHEARSAL, GROW, DISASTER, RESUME, LOCAL_START, LOCAL_RESTORE] = BLOCKS.map(
  (block) => block.replace(/^ *norikv prepare db.*/, (line) => line.replace(/db(\d)\.internal/g, 'db$1=127.0.0.$1')),
);
const ARCHIVE = /archive=(\S+)/.exec(START)![1];
const DEPLOY = /^deploy\(\) \{.*?^\}\n/ms.exec(START)![0];

const STORE = 'rm -rf stored; mkdir stored; cp -r certs nodes client.env *.key *.token stored\n';
const RESTORE = 'norikv restore kept/norikv --encryption-key-file stored/backup.key';

const onEachMachine = (command: string): string => `for id in db1 db2 db3; do ssh $id.internal ${command}; done\n`;

const isSkipped = platform() !== 'linux';

test.skipIf(isSkipped)(
  'every step runs twice, and the cluster restarts and restores',
  { timeout: 600_000 },
  async () => {
    const secrets = 'cksum *.key *.token certs/*.* db?.internal/etc/norikv/*.key db?.internal/etc/norikv/certs/*';
    const output = await runInShell(
      [
        `${setUp(PROGRAMS)}export SCRIPT=$$; touch ${ARCHIVE}\n`,
        ...[PREPARE, PREPARE, START, START, USERS, USERS, BACKUPS],
        `${secrets} > before\n`,
        ...[BACKUPS, STORE, REHEARSAL],
        // An operator who has lost track begins again.
        ...[PREPARE, START],
        `${secrets} | cmp - before\n`,
        'grep -c "^bootstrap: never" db?.internal/etc/norikv.yaml\n',
        onEachMachine('sudo systemctl stop norikv'),
        START,
        'norikv --token-file shop.token get shop:1\n',
        'norikv put shop:1 shipped; ssh db1.internal sudo systemctl start norikv-backup\n',
        REHEARSAL.replace('rm -r drill', 'mv drill kept'),
        // All three machines lose their disks.
        onEachMachine('sudo systemctl stop norikv'),
        `rm -r db?.internal/var; ${RESTORE} --members db1,db2,db3 > plan.json\n`,
        // The machines lack this variable of the workstation, which would override their settings.
        'unset NORIKV_CERTS_DIR\n',
        `for id in db1 db2 db3; do ${RESTORE} --plan plan.json --config $id.internal/etc/norikv.yaml; done\n`,
        START,
        'norikv --token-file shop.token get shop:1\n',
        'grep -rl shop:1 db?.internal/var db1.internal/mnt kept || echo "no file has the key"\n',
        '[ -z "$(find . -name norikv-node -o -name backups.tar -o -name drill)" ]\n',
      ].join(''),
    );
    expect(output.match(/^(paid|shipped)$/gm)).toEqual(['paid', 'paid', 'shipped', 'shipped']);
    expect(output.match(/norikv\.yaml:\d+$/gm)).toEqual(new Array(3).fill('norikv.yaml:1'));
    expect(output).toContain('no file has the key');
    // The backup has users, and only the machines' own settings name certificates.
    expect(output).toMatch(/^ {2}norikv start .*--node-id copy .*--certs-dir CERTS_DIR$/m);
    expect(output).toMatch(/^ {2}norikv start --config \S+$/m);
  },
);

test.skipIf(isSkipped)(
  'the stored copy restores into five machines, two of them new',
  { timeout: 600_000 },
  async () => {
    const output = await runInShell(
      [
        `${setUp(PROGRAMS)}export SCRIPT=$$; touch ${ARCHIVE}\n`,
        ...[PREPARE, START, USERS, BACKUPS, STORE],
        'norikv put shop:1 overwritten\n',
        // The workstation and the disks of db2 are lost. The other two nodes still run.
        'ssh db2.internal sudo systemctl stop norikv; rm -r db2.internal certs nodes client.env *.key *.token\n',
        'for n in 2 3 4 5; do mkdir -p db$n.internal; ln -s "$HOME/db1.internal/mnt" db$n.internal; done\n',
        `cd stored; touch ${ARCHIVE}\n${GROW}${START.split(/^deploy$/m)[0]}`,
        // A mistyped destination stops no node and starts none.
        `set +e\n${DISASTER.replace('from=/mnt/backups', 'from=/mnt/backup')}set -e\n`,
        '[ "$(cd ..; echo */pid)" = "db1.internal/pid db3.internal/pid" ]\n',
        // A list without the last node fails after the others have been restored.
        `set +e\n${DISASTER.replace(',db5', '')}set -e\n`,
        ...[DISASTER, RESUME],
        'norikv --token-file shop.token get shop:1; norikv status --cluster --output table; cd ..\n',
        'norikv verify db1.internal/mnt/backups/norikv-2 --encryption-key-file stored/backup.key\n',
        'set -- db1.internal/var/lib/norikv/.old-*; [ $# = 2 ]; [ -n "$(ls "$1")" ]\n',
        '[ -z "$(find db[2-5].internal -name backup.key -o -name plan.json)" ]\n',
        'grep -rl shop:1 db?.internal/var db1.internal/mnt || echo "no file has the key"\n',
      ].join(''),
    );
    expect(output.match(/^(paid|overwritten)$/gm)).toEqual(['paid']);
    expect(output.split(/^paid$/m)[1].match(/ db\d +ready /g)).toHaveLength(5);
    expect(output).toContain('no file has the key');
  },
);

test.skipIf(isSkipped)('on one machine, the drill repeats and five nodes restore', { timeout: 300_000 }, async () => {
  const section = readText('docs/operations/production.md').split('## On one machine')[1];
  const commands = [...section.matchAll(/`((?:norikv|rm|kill) .*?)`/g)].map(([, line]) => `${line}\n`);
  const [prepare, neverBootstrap, backup, copy, stop] = commands;
  const connect = START.split('\n').slice(-3).join('\n');
  const drill = REHEARSAL.replace(/(^.*ssh .*\n){2}/m, copy);
  const output = await runInShell(
    [
      prepare,
      'for file in nodes/*/norikv.yaml; do echo "replication-groups: 2" >> $file; done\n',
      ...[untilReady(LOCAL_START), connect, USERS, neverBootstrap, backup, STORE, drill, drill],
      // An interactive shell continues after a failure. A drill that misses the key ends, and stops its node.
      `set +e\n${drill.replace('get shop:1', 'get shop:2')}[ $? = 1 ] && [ ! -e drill/data/LOCK ] || exit 1\nset -e\n`,
      ...[stop, LOCAL_RESTORE, `${LOCAL_START.trimEnd()} > out\n`, connect],
      'norikv --token-file shop.token get shop:1\n',
      `rm -r backups/*; set +e\n${drill}[ ! -e drill/data.key ]\n`,
    ].join(''),
  );
  expect(output).toContain('with 2 Raft groups');
  expect(output.match(/^paid$/gm)).toHaveLength(3);
  expect(output.match(/NOT_FOUND: There is no key "shop:2"/g)).toHaveLength(1);
  expect(output).toMatch(/ db5 +ready /);
});

test.skipIf(isSkipped)('install.sh loses no key or edit, and refuses other folders', { timeout: 180_000 }, async () => {
  const etc = 'db1.internal/etc';
  const snapshot = `find ${etc} -type f -exec cksum {} + | sort`;
  const refused = `${snapshot} > before; if deploy; then exit 1; fi; ${snapshot} | cmp - before\n`;
  const output = await runInShell(
    [
      setUp({ ...PROGRAMS, systemctl: ':' }),
      `${DEPLOY.replace('$(ls nodes)', 'db1')}${PREPARE}`,
      `if deploy --nostart; then exit 1; fi; [ ! -e ${etc} ]; deploy\n`,
      `norikv key add ${etc}/norikv/data.key; deploy; [ "$(wc -l < ${etc}/norikv/data.key)" = 2 ]\n`,
      `: > ${etc}/norikv/data.key; : > ${etc}/norikv/certs/gossip.key; deploy; cmp data.key ${etc}/norikv/data.key\n`,
      `echo x > ${etc}/norikv/data.key\n${refused}rm ${etc}/norikv/data.key\n`,
      `echo 'zone: a' >> ${etc}/norikv.yaml\n${refused}echo 'zone: a' >> nodes/db1/norikv.yaml; deploy\n`,
      `mv nodes/db1 own; cp -r nodes/db2 nodes/db1\n${refused}`,
      `mkdir other; (cd other; ${PREPARE}); rm -r nodes; mv other/nodes .\n${refused}`,
    ].join(''),
  );
  expect(output.match(/^install\.sh: .*/gm)).toEqual(
    [
      'only option is --no-start',
      'data.key is unusable',
      'was edited on this machine',
      'has node db1',
      'of another cluster',
    ].map((text) => expect.stringContaining(text)),
  );
});
