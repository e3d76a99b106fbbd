// Compares the cost of a proposal in two builds of nori-raft. Each build runs three nodes in this process, and the
// builds receive load alternately. With an in-memory network and logs on tmpfs, only Raft's CPU and cache cost remains.
import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { parseArgs } from 'node:util';
import { compare, runComparison } from './compare.mjs';
import { CountingMachine } from './raft-multi/machines.mjs';
import { inEmptyDirectory } from './storage/directories.mjs';

const USAGE = `TMPDIR=/dev/shm npm run bench -- raft-duel [options]

Alternates between two builds of nori-raft, A and B. Prints the mean of B / A over all pairs with its standard error.

  --a DIR, --b DIR  built checkouts (default: this one)
  --groups N        Raft groups; each node leads a third (default 1024)
  --callers N       proposals in flight (default 40)
  --pairs N         number of A/B pairs (default 40)
`;

const text = (value) => ({ type: 'string', default: value });
const options = {
  ...{ a: text('.'), b: text('.'), groups: text('1024'), callers: text('40'), pairs: text('40') },
  help: { type: 'boolean', short: 'h' },
};

const PIECE_MS = 250;
const DATA = new Uint8Array(1060).fill(7);
const VOTERS = [1, 2, 3];

/** Starts three nodes of a build, and callers that propose to random groups while that build is being measured. */
const open = async (root, dir, { groups, callers }) => {
  const from = (path) => import(pathToFileURL(join(resolve(root), 'packages/nori-raft/dist', path)).href);
  const { MemoryNodeNetwork, MultiRaft } = await from('index.js');
  const { systemClock: clock, WalStorage } = await from('wal-storage.js');
  const { random } = Math;
  const network = new MemoryNodeNetwork({ schedule: (deliver) => setImmediate(deliver) });
  const nodes = [];
  for (const number of VOTERS) {
    const nodeId = `n${number}`;
    const storage = await WalStorage.open({ dir: join(dir, nodeId), nodeId, clusterId: 'bench', clock, random });
    nodes.push(await MultiRaft.open({ nodeId, clock, random, storage, transport: network.transport(nodeId) }));
  }
  const peers = new Map(VOTERS.map((number) => [number, `n${number}`]));
  const create = (node, replicaId, groupId) => {
    const stateMachine = new CountingMachine(VOTERS);
    const preferredLeader = (groupId % VOTERS.length) + 1;
    return node.createGroup({ groupId, replicaId, stateMachine, peers, bootstrap: true, preferredLeader });
  };
  const ids = Array.from({ length: groups }, (_, i) => i + 1);
  await Promise.all(nodes.flatMap((node, i) => ids.map((id) => create(node, i + 1, id))));
  const leaders = () => nodes.flatMap((node) => [...node.groups].filter(({ role }) => role === 'leader'));
  while (leaders().length < groups) await sleep(50);
  const led = leaders();
  let turn;
  let count = 0;
  const call = async () => {
    for (;;) {
      await turn;
      await led[Math.floor(random() * led.length)].propose(DATA);
      count++;
    }
  };
  const stop = () => {
    let go;
    turn = new Promise((resolve) => {
      go = resolve;
    });
    return go;
  };
  let go = stop();
  for (let i = 0; i < callers; i++) void call();
  return async (ms) => {
    go();
    turn = undefined;
    await sleep(25);
    const before = { cpu: process.cpuUsage(), atMs: performance.now(), count };
    await sleep(ms);
    const { user, system } = process.cpuUsage(before.cpu);
    const proposals = count - before.count;
    const perSecond = (proposals * 1000) / (performance.now() - before.atMs);
    go = stop();
    await sleep(25);
    return { perSecond, cpuMicros: (user + system) / proposals };
  };
};

const main = async () => {
  const { values } = parseArgs({ options });
  if (values.help) return void process.stdout.write(USAGE);
  const load = { groups: Number(values.groups), callers: Number(values.callers) };
  await inEmptyDirectory('raft-duel', async (dir) => {
    mkdirSync(dir, { recursive: true });
    const measure = { a: await open(values.a, join(dir, 'a'), load), b: await open(values.b, join(dir, 'b'), load) };
    const results = { a: [], b: [] };
    for (const side of ['a', 'b', 'a', 'b']) await measure[side](5 * PIECE_MS);
    for (let pair = 0; pair < Number(values.pairs); pair++) {
      for (const side of pair % 2 === 0 ? ['a', 'b'] : ['b', 'a']) results[side].push(await measure[side](PIECE_MS));
    }
    process.stdout.write(compare(results.a, results.b));
  });
  // The nodes would keep the process alive.
  process.exit(0);
};

await runComparison('raft-duel', main);
