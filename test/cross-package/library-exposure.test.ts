// The libraries open nothing to other accounts or hosts unless their owner says so. No test here leaves loopback.
import { lstatSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock as clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Lsm } from 'nori-lsm';
import { freePort, until } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { RaftNode } from '../../packages/nori-raft/src/node.js';
import { mayUse } from '../../packages/nori-raft/src/tcp/exposure.js';
import { TcpTransport } from '../../packages/nori-raft/src/tcp-transport.js';
import { writeTable } from '../../packages/nori-sstable/src/index.js';
import { Swim } from '../../packages/nori-swim/src/index.js';
import { resolveOptions } from '../../packages/nori-swim/src/node/options.js';
import { Wal } from '../../packages/nori-wal/src/index.js';

const machine = { apply() {}, snapshot: () => [], restore() {} };
/** Only for options that are checked without a socket. */
const REMOTE = ['0.0.0.0:7000', '[::]:7000', '192.0.2.1:7000', 'db.example:7000', '127.0.0.1.example:7000'];
/** The libraries do not know this short form of 127.0.0.1, so a broken check would still stay on loopback. */
const disguised = (address) => address.replace('127.0.0.1', '127.1');
const REFUSAL = /beyond loopback.*insecure: true/;

test.skipIf(process.platform === 'win32')('files and directories are for their owner alone', async () => {
  const root = mkdtempSync(join(tmpdir(), 'nori-modes-'));
  const umask = process.umask(0);
  onTestFinished(() => {
    process.umask(umask);
    rmSync(root, { recursive: true });
  });
  const db = await Lsm.open({ dir: join(root, 'parent/db'), executor: 'inline' });
  await db.put('k', 'v');
  await db.checkpoint(join(root, 'checkpoint'));
  await db.exportTables(join(root, 'export'));
  await writeTable({ path: join(root, 'table') }, [['k', 'v']]);
  const wal = await Wal.open({ dir: join(root, 'wal') });
  await wal.append(Uint8Array.of(1));
  const swim = await Swim.start({ id: 'a', bind: '127.0.0.1:0', stateFile: join(root, 'swim') });
  const peers = { a: `127.0.0.1:${await freePort()}` };
  const node = await RaftNode.open({ id: 'a', dir: join(root, 'node'), peers, machine, electionTimeoutMs: 50 });
  await node.on('warning', () => {}).backup(join(root, 'backups/first'));
  const isOpen = (name) => ((lstatSync(join(root, name), { throwIfNoEntry: false })?.mode ?? 0) & 0o077) !== 0;
  const exposed = readdirSync(root, { recursive: true }).filter(isOpen);
  for (const each of [db, wal, swim, node]) await each.close();
  expect(exposed).toEqual([]);
});

test.each(REMOTE)('TcpTransport needs TLS or insecure for %s', (address) => {
  const options = { nodeId: 'a', clusterId: 'c', incarnation: 'i', listen: '[::1]:0', clock, random: () => 0 };
  const peers = new Map([['b', address]]);
  expect(() => new TcpTransport({ ...options, listen: address })).toThrow(REFUSAL);
  expect(() => new TcpTransport(options).setPeers(peers)).toThrow(REFUSAL);
  new TcpTransport({ ...options, listen: address, insecure: true }).setPeers(peers);
  const modes = [undefined, 'require', 'prefer', 'allow'];
  expect(modes.map((mode) => mayUse({ tls: { mode } }, address))).toEqual([true, true, false, false]);
});

test('RaftNode needs TLS or insecure to listen or dial beyond loopback', async () => {
  const peers = { a: `127.0.0.1:${await freePort()}` };
  const other = disguised(`127.0.0.1:${await freePort()}`);
  const options = { id: 'a', dir: '/node', fs: new MemoryFileSystem(), peers, machine };
  await expect(RaftNode.open({ ...options, listen: other })).rejects.toThrow(REFUSAL);
  await expect(RaftNode.open({ ...options, peers: { ...peers, b: other } })).rejects.toThrow(REFUSAL);
  expect(await options.fs.readdir('/')).toEqual([]);
  const warnings = [];
  const node = (await RaftNode.open({ ...options, electionTimeoutMs: 50 })).on('warning', (text) =>
    warnings.push(text),
  );
  onTestFinished(() => node.close());
  await expect(node.addMember('b', other)).rejects.toThrow(REFUSAL);
  const insecure = { id: 'b', dir: '/b', peers: { ...peers, b: other }, insecure: true };
  const announcing = (await RaftNode.open({ ...options, ...insecure })).on('warning', () => {});
  onTestFinished(() => announcing.close());
  await until(() => warnings.some((text) => text.includes(`does not dial b at ${other}`)));
});

test.each(REMOTE)('Swim needs required keys or insecure for %s', (address) => {
  const keys = [new Uint8Array(32)];
  for (const where of [{ bind: address }, { advertise: address }, { seeds: [address] }]) {
    for (const open of [{}, { keys, requireEncrypted: false }, { keys, encryptOutgoing: false }]) {
      expect(() => resolveOptions({ id: 'a', ...where, ...open })).toThrow(REFUSAL);
    }
    for (const allowed of [{ keys }, { insecure: true }]) resolveOptions({ id: 'a', ...where, ...allowed });
  }
});

test('Swim contacts no seed beyond loopback', async () => {
  const swim = await Swim.start({ id: 'a', bind: '127.0.0.1:0' });
  onTestFinished(() => swim.close());
  await expect(swim.join([disguised(swim.address)])).rejects.toThrow(REFUSAL);
  expect(() => swim.inspect(disguised(swim.address))).toThrow(REFUSAL);
});
