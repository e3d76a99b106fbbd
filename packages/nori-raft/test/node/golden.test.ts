// Two members' directories of format 1. NORI_UPDATE_GOLDEN=1 writes them if they are missing.
import assert from 'node:assert/strict';
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { readRange, writeFile } from '../../src/node/storage/checked-file.js';
import { Cluster, DIR } from './cluster.js';

const FOLDER = fileURLToPath(new URL('./golden/v1', import.meta.url));
const EVERY_TYPE = [
  [undefined, null, -0, 1.5, 2n ** 70n, '\uD800', new Date(1)],
  [Uint8Array.of(1), Buffer.of(2), new Map([[1, new Set([2])]]), JSON.parse('{"__proto__":1}'), Object.create(null)],
];
/** The snapshot ends with the long command. The log also has a recovery and changes of the members. */
const COMMANDS = [EVERY_TYPE, 'x'.repeat(2000), EVERY_TYPE];

async function save(fs, from, to) {
  if ((await fs.stat(from)).kind === 'file') return writeFileSync(to, await buffer(readRange(fs, from, 0, 2 ** 20)));
  mkdirSync(to, { recursive: true });
  for (const name of await fs.readdir(from)) await save(fs, `${from}/${name}`, `${to}/${name}`);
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
