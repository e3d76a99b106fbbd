// Members' directories. NORI_UPDATE_GOLDEN=1 writes v1 and deploys if they are missing. With value-NAME or
// stream-NAME, it writes a set with that kind of snapshot, and with rewound-NAME a member that has yet to start after a
// rewind. `scripts/golden.sh` does that with a release. Existing sets are never changed.
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { buffer, text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { decodeMessage, encodeMessage } from '../../src/node/messages.js';
import { readRange, writeFile } from '../../src/node/storage/checked-file.js';
import { Cluster, DIR, listMachine, using, withOwnDisk } from './cluster.js';
import { LATER_MESSAGES } from './messages.js';

const SETS = fileURLToPath(new URL('./golden', import.meta.url));
const FOLDER = `${SETS}/v1`;
const EVERY_TYPE = [
  [undefined, null, -0, 1.5, 2n ** 70n, '\uD800', new Date(1)],
  [Uint8Array.of(1), Buffer.of(2), new Map([[1, new Set([2])]]), JSON.parse('{"__proto__":1}'), Object.create(null)],
];
/** The snapshot ends with the long command. The log also has a recovery and changes of the members. */
const COMMANDS = [EVERY_TYPE, 'x'.repeat(2000), EVERY_TYPE];

async function save(fs, from, to) {
  if ((await fs.stat(from)).kind === 'file') return writeFileSync(to, await buffer(readRange(fs, from, 0, 2 ** 20)));
  mkdirSync(to, { recursive: true });
  for (const name of await fs.readdir(from)) if (name !== 'LOCK') await save(fs, `${from}/${name}`, `${to}/${name}`);
}

async function load(fs, from, to) {
  if (statSync(from).isFile()) return writeFile(fs, to, [readFileSync(from)]);
  await fs.mkdir(to);
  for (const name of readdirSync(from)) await load(fs, `${from}/${name}`, `${to}/${name}`);
}

async function write() {
  const [cluster, n1, n2] = await Cluster.start(2);
  for (const command of COMMANDS) await n2.propose(command);
  await cluster.advance(100);
  n2.wipe();
  await n1.kill().recover();
  await (await n1.start()).add(await n2.start());
  for (const { id, fs, node } of cluster.hosts) {
    await cluster.run(node.close());
    await save(fs, DIR, `${FOLDER}/${id}`);
  }
}

test('directories of format 1 open whole, and continue', async () => {
  if (process.env.NORI_UPDATE_GOLDEN === '1' && !existsSync(FOLDER)) await write();
  const { hosts } = new Cluster(2, {}, 2);
  for (const host of hosts) {
    await load(host.fs, `${FOLDER}/${host.id}`, DIR);
    await host.start();
  }
  await hosts[1].propose('new');
  for (const host of hosts) {
    assert.deepEqual(await host.read(), [...COMMANDS, 'new']);
    expect(host.members).toEqual(['n1', 'n2']);
  }
});

const DEPLOYS = `${SETS}/deploys`;
const streamsValues = (overrides) =>
  using((host) => ({
    snapshot: () => Readable.from(host.list),
    restore: async (values) => void (host.list = await Readable.from(values).toArray()),
    ...overrides,
  }));

/** A cluster of one that was restored over its own data, got new code, and crashed. */
async function writeDeploys() {
  const [cluster, n1] = await Cluster.start(1, streamsValues());
  await n1.propose(EVERY_TYPE);
  await cluster.run(n1.node.backup('/backup'));
  mkdirSync(DEPLOYS);
  await save(n1.fs, '/backup', `${DEPLOYS}/backup`);
  await load(n1.wipe().fs, `${DEPLOYS}/backup`, '/backup');
  const starting = n1.open({ restoreFrom: '/backup' });
  n1.list = [['initial']];
  await cluster.run(starting);
  await n1.propose(['first code']);
  await (await n1.deploy(streamsValues({ applyVersion: 1 }))).propose(['second code']);
  await cluster.advance(100);
  await save(n1.kill().fs, DIR, `${DEPLOYS}/n1`);
  for (const [i, message] of LATER_MESSAGES.entries()) writeFileSync(`${DEPLOYS}/message-${i}`, encodeMessage(message));
}

test('the files and messages of deploys keep their meaning', async () => {
  if (process.env.NORI_UPDATE_GOLDEN === '1' && !existsSync(DEPLOYS)) await writeDeploys();
  for (const [i, message] of LATER_MESSAGES.entries()) {
    expect(decodeMessage(new Uint8Array(readFileSync(`${DEPLOYS}/message-${i}`)))).toMatchObject(message);
  }
  const [n1] = new Cluster(1, { ...streamsValues(), electionTimeoutMs: 100 }).hosts;
  for (const [file, list] of [
    ['backup', [EVERY_TYPE]],
    ['n1/raft-initial', [['initial']]],
  ]) {
    await load(n1.wipe().fs, `${DEPLOYS}/${file}`, '/backup');
    assert.deepEqual(await (await n1.start({ restoreFrom: '/backup' })).read(), list);
  }
  const commands = [EVERY_TYPE, ['first code'], ['second code']];
  await load(n1.wipe().fs, `${DEPLOYS}/n1`, DIR);
  assert.deepEqual(await (await n1.start()).read(), commands);
  expect(n1.warnings.join()).not.toMatch(/differ/);
  await n1.kill().rewind({ to: 'raft-kept-2-v0' });
  assert.deepEqual(await (await n1.start()).read(), commands);
  await load(n1.wipe().fs, `${DEPLOYS}/n1`, DIR);
  await (await n1.start(streamsValues({ apply: () => 0 }))).read();
  expect(n1.warnings.join()).toMatch(/another result for command 3/);
});

const NUMBERED = Array.from({ length: 24 }, (_, i) => `command ${i}`.padEnd(300, '.'));
const TAIL = ['tail from n1', 'tail from n2', 'tail from n4'];

/** The machine and commands of a set. The machine records the index of the snapshot that it restores. */
function kindOf(name) {
  const isStream = name.startsWith('stream-');
  const machine = (host) =>
    listMachine(host, {
      snapshot: () => (isStream ? Readable.from(host.list.map((command) => `${command}\n`)) : host.list),
      async restore(state, index) {
        host.list = isStream ? (await text(state)).split('\n').slice(0, -1) : state;
        host.restoredIndex = index;
      },
    });
  return { machine, commands: isStream ? NUMBERED : [EVERY_TYPE, ...NUMBERED, EVERY_TYPE] };
}

/** n4 replaces n3, and so receives a snapshot. Then each member proposes a command of the tail, and is killed. */
async function writeSet(name) {
  const { machine, commands } = kindOf(name);
  const [cluster, n1, n2, n3] = await Cluster.start(3, { machine });
  for (const [i, command] of commands.entries()) await [n1, n2, n3][i % 3].propose(command);
  await n1.remove('n3');
  n3.kill();
  const n4 = cluster.host('n4');
  await n1.add(await n4.start({ peers: { n1: n1.address, n2: n2.address } }));
  const members = [n1, n2, n4];
  for (const [i, host] of members.entries()) await host.propose(TAIL[i]);
  await cluster.advance(100);
  for (const host of members) host.kill();
  for (const { id, fs } of members) await save(fs, DIR, `${SETS}/${name}/${id}`);
}

const isSet = (name) => /^(value|stream)-/.test(name);
const set = process.env.NORI_UPDATE_GOLDEN ?? '';
if (isSet(set) && !existsSync(`${SETS}/${set}`)) await writeSet(set);

test.each(readdirSync(SETS).filter(isSet))(
  '%s restores its snapshots, applies its logs, and continues',
  async (name) => {
    const { machine, commands } = kindOf(name);
    const cluster = new Cluster(0, { machine }, 2);
    const hosts = ['n1', 'n2', 'n4'].map((id) => cluster.host(id));
    cluster.peers = Object.fromEntries(hosts.map(({ id, address }) => [id, address]));
    for (const host of hosts) {
      await load(host.fs, `${SETS}/${name}/${host.id}`, DIR);
      await host.start();
      expect(host.restoredIndex).toBeGreaterThan(NUMBERED.length / 2);
      expect(host.restoredIndex).toBeLessThanOrEqual(commands.length);
      // Alone, so that no other member can supply what this directory has lost.
      await host.kill().recover();
      assert.deepEqual(await (await host.start({ peers: {} })).read(), [...commands, ...TAIL]);
      await load(host.wipe().fs, `${SETS}/${name}/${host.id}`, DIR);
    }
    for (const round of [['new'], ['new', 'after a restart']]) {
      for (const host of hosts) await host.kill().start();
      await hosts[2].propose(round.at(-1));
      for (const host of hosts) {
        assert.deepEqual(await host.read(), [...commands, ...TAIL, ...round]);
        expect(host.members).toEqual(['n1', 'n2', 'n4']);
      }
    }
  },
);

/** A machine with its own disk applied a command wrongly. Its directory, with kept snapshots, was then rewound. */
async function writeRewound(name) {
  const [, n1] = await Cluster.start(1, withOwnDisk());
  await n1.propose('a');
  await n1.deploy({
    machine: (host) => ({ ...withOwnDisk((list) => list.push('wrong')).machine(host), applyVersion: 1 }),
  });
  await n1.propose('b');
  await (await n1.close()).rewind();
  await save(n1.fs, DIR, `${SETS}/${name}/n1`);
  writeFileSync(`${SETS}/${name}/disk`, JSON.stringify(n1.disk));
}

const isRewound = (name) => name.startsWith('rewound-');
if (isRewound(set) && !existsSync(`${SETS}/${set}`)) await writeRewound(set);

test.each(readdirSync(SETS).filter(isRewound))("%s saves the machine's own disk, and rebuilds it", async (name) => {
  const [n1] = new Cluster(1, withOwnDisk()).hosts;
  await load(n1.fs, `${SETS}/${name}/n1`, DIR);
  n1.disk = JSON.parse(readFileSync(`${SETS}/${name}/disk`, 'utf8'));
  expect(await (await n1.start()).read()).toEqual(['a', 'b']);
  expect(await n1.fs.readdir(DIR)).toContain('raft-replaced-2');
});

const RESTORED = `${SETS}/restored`;

test('a directory remembers the backup that it was restored from', async () => {
  const [cluster, n1] = await Cluster.start(1);
  if (set === 'restored' && !existsSync(RESTORED)) {
    await n1.propose('a');
    await cluster.run(n1.node.backup('/backup'));
    mkdirSync(RESTORED);
    await save(n1.fs, '/backup', `${RESTORED}/backup`);
    await load(n1.wipe().fs, `${RESTORED}/backup`, '/backup');
    await (await n1.start({ restoreFrom: '/backup' })).propose('b');
    await save((await n1.close()).fs, DIR, `${RESTORED}/n1`);
  }
  await load(n1.wipe().fs, `${RESTORED}/n1`, DIR);
  await load(n1.fs, `${RESTORED}/backup`, '/backup');
  expect(await (await n1.start({ restoreFrom: '/backup' })).read()).toEqual(['a', 'b']);
});
