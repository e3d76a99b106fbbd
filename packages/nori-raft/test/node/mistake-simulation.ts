// One seed of an operator's mistake, while callers append to a list and members crash. Some node must warn or stop, and
// after the documented repair the members must have every acknowledged command, except those that a restored directory
// has let them overwrite.
import assert from 'node:assert/strict';
import { CommandRejected } from '../../src/node.js';
import { Cluster, errorOf, using, withOwnDisk } from './cluster.js';

const reject = () => {
  throw new CommandRejected('unknown');
};
const WRONG_CODE = {
  'a changed effect': using((host) => ({ applyVersion: 1, apply: () => host.list.push(0) })),
  'a changed result': using((host) => ({ applyVersion: 1, apply: () => host.list.length })),
  'a new rejection': using(() => ({ apply: reject })),
  'a lossy conversion': using((host) => ({
    snapshotVersion: 1,
    restore: (_, __, version) => void (host.list = version ? _ : []),
  })),
  'a wrong machine with its own disk': withOwnDisk((list) => list.length),
};
export const MISTAKES = [
  ...Object.keys(WRONG_CODE),
  'a restored directory',
  'a restored directory beside a stopped member',
];

export async function simulateMistake(mistake, seed) {
  const correct = /own disk/.test(mistake) ? withOwnDisk() : {};
  const cluster = new Cluster(3, { ...correct, electionTimeoutMs: 300, snapshotEveryBytes: 2048 }, seed);
  const { hosts } = cluster;
  const rng = cluster.rng.fork();
  const acknowledged = [];
  let commands = 0;
  const load = async (ms) => {
    for (let left = ms; left > 0; left -= 50) {
      const host = rng.pick(hosts);
      const command = ++commands;
      if (host.isRunning)
        host.node.propose(command).then(
          () => acknowledged.push(command),
          () => {},
        );
      await cluster.advance(50);
    }
  };
  const stop = async (host) =>
    host.isRunning && rng.chance(0.5) ? host.close() : host.kill({ losesPower: rng.chance(0.5) });
  const start = (host, options) => host.start(options).catch((error) => (host.failure = error));
  const reports = () => hosts.flatMap(({ warnings, failure }) => [...warnings, failure?.message]).join('\n');
  for (const host of hosts) await host.start();
  await load(2000 + rng.int(2000));
  const context = { hosts: rng.shuffle(hosts), rng, load, stop, start, reports, acknowledged };
  const survivors = await (mistake in WRONG_CODE
    ? deployWrongCode(context, mistake)
    : restoreDirectory(context, mistake));
  await cluster.until(() => survivors.every(({ node }) => !/outvoted/.test(node.status().problem)));
  const lists = [];
  for (const host of survivors) lists.push(await host.read({ timeoutMs: 30_000 }));
  for (const list of lists) assert.deepEqual(list.slice(0, lists[0].length), lists[0]);
  const kept = new Set(lists.at(-1));
  assert.deepEqual(
    acknowledged.filter((command) => !kept.has(command)),
    [],
    reports(),
  );
  assert.equal(new Set(lists[0]).size, lists[0].length, 'each command is applied once');
}

async function deployWrongCode({ hosts, rng, load, stop, start, reports }, mistake) {
  const deployed = hosts.slice(0, 1 + rng.int(3));
  for (const host of deployed) {
    // A supervisor restarts it after a crash.
    for (let starts = 1 + rng.int(2); starts > 0; starts--) {
      await start(await stop(host), WRONG_CODE[mistake]);
      await load(1500);
    }
  }
  await load(1500);
  assert.match(reports(), /differ|shrunk/);
  // States of two formats are not compared, but this conversion changes the results too.
  if (deployed.length === 1 && deployed[0].isRunning) assert.match(await errorOf(deployed[0].read()), /^RAFT_OUTVOTED/);
  for (const host of deployed) {
    await stop(host);
    await host.rewind();
    await start(host);
    await load(500);
  }
  for (const host of deployed.filter(({ warnings }) => /too far behind to finish its rewind/.test(warnings))) {
    const other = hosts.find((each) => each !== host);
    await host.wipe().start();
    await other.remove(host.id);
    await other.add(host);
  }
  return hosts;
}

/** @returns the members that still run */
async function restoreDirectory({ hosts, rng, load, stop, start, reports, acknowledged }, mistake) {
  const [restored, absent, witness] = hosts;
  const copy = restored.fs.kill();
  const safeCount = acknowledged.length;
  const isAbsent = /stopped member/.test(mistake);
  if (isAbsent) await stop(absent);
  await load(2500);
  if (isAbsent) await stop(witness);
  restored.kill().fs = copy;
  if (isAbsent) acknowledged.length = safeCount;
  for (const host of isAbsent ? [restored, absent] : [restored]) await start(host);
  await load(2000 + rng.int(1000));
  if (isAbsent) await start(witness);
  await load(3000);
  if (isAbsent) assert.match(reports(), /different commands|older copy/);
  const running = hosts.filter(({ isRunning }) => isRunning);
  assert(running.length >= 2, reports());
  return running;
}
