// The nemesis: injects seeded faults into a cluster of real processes. One sequence targets processes, disks and
// clocks, and a concurrent one targets the links.
import { type Rng, sleep } from 'nori-testkit';
import type { FaultCommand } from '../node-process.js';
import { isBulkLane } from './handshake.js';
import { Outsider } from './identity-faults.js';
import type { ServerCluster } from './server-cluster.js';

/** Logs a fault, injects it, and usually reverts it before it resolves. */
export type Fault = (cluster: ServerCluster, rng: Rng, log: (what: string) => void) => Promise<void>;

/** Picks n1 twice as often as another node, because it usually leads the meta group and all gathered groups. */
const pickNode = (cluster: ServerCluster, rng: Rng): number => rng.pick([1, ...cluster.numbers]);

const killedFor =
  (minMs: number, maxMs: number): Fault =>
  async (cluster, rng, log) => {
    const number = pickNode(cluster, rng);
    const downMs = rng.range(minMs, maxMs);
    log(`kill n${number} for ${downMs} ms`);
    await cluster.kill(number);
    await sleep(downMs);
    await cluster.startNode(number);
  };

export const killed = killedFor(100, 4000);
/** Long enough for the node's groups to be re-replicated, if there is a spare node. */
const killedForLong = killedFor(5000, 9000);

/** One node is killed, and another is killed or paused, at the same moment. */
const twoFail: Fault = async (cluster, rng, log) => {
  const first = pickNode(cluster, rng);
  const second = rng.pick(cluster.others(first));
  const isPaused = rng.chance(0.5);
  log(`kill n${first}, and ${isPaused ? 'stop' : 'kill'} n${second}`);
  if (isPaused) cluster.node(second)!.signal('SIGSTOP');
  await Promise.all([cluster.kill(first), isPaused || cluster.kill(second)]);
  await sleep(rng.range(1000, 5000));
  if (isPaused) cluster.node(second)!.signal('SIGCONT');
  await Promise.all([cluster.startNode(first), isPaused || cluster.startNode(second)]);
};

const workerKilled: Fault = async (cluster, rng, log) => {
  if (cluster.workers === 1) return killed(cluster, rng, log);
  const number = pickNode(cluster, rng);
  const node = cluster.node(number)!;
  log(`kill a worker of n${number}`);
  node.killWorker([...node.workers][rng.int(cluster.workers)]);
  await sleep(rng.range(1000, 3000));
};

const allKilled: Fault = async (cluster, rng, log) => {
  log('kill all');
  await Promise.all(cluster.numbers.map((number) => cluster.kill(number)));
  await sleep(rng.int(500));
  await Promise.all(cluster.numbers.map((number) => cluster.startNode(number)));
};

const stopped: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const node = cluster.node(number)!;
  log(`stop n${number}`);
  node.signal('SIGSTOP');
  await sleep(rng.range(100, 4000));
  node.signal('SIGCONT');
};

const diskFault =
  (name: string, command: (rng: Rng) => FaultCommand): Fault =>
  async (cluster, rng, log) => {
    const number = pickNode(cluster, rng);
    log(`the disk of n${number} is ${name}`);
    await cluster.inject(number, command(rng));
    await sleep(rng.range(300, 4000));
    await cluster.inject(number, { disk: 'fine' });
  };

const diskIsSlow = diskFault('slow', (rng) => ({ disk: 'slow', slowMs: rng.range(5, 300) }));
const diskStalls = diskFault('stalled', () => ({ disk: 'stalled' }));
const diskIsFull = diskFault('full', () => ({ disk: 'full' }));

/** Fails the next sync. The process exits, or is killed if it writes nothing. */
const diskFails: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  log(`the disk of n${number} fails`);
  const node = cluster.expectExit(number)!;
  await node.inject({ disk: 'failing' });
  await Promise.race([node.exited, sleep(4000)]);
  await node.kill();
  await sleep(rng.int(1000));
  await cluster.startNode(number);
};

/** The jump is arbitrary. The rate stays within the drift that leases tolerate. */
const clockJumps: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const jumpMs = rng.range(-20_000, 20_000);
  const rate = rng.range(96, 104) / 100;
  log(`the wall clock of n${number} jumps by ${jumpMs} ms, and runs at rate ${rate}`);
  await cluster.inject(number, { clock: { jumpMs, rate } });
};

export const nodePartitioned: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const mode = rng.pick(['held', 'cut'] as const);
  const gossip = rng.chance(0.5);
  log(`the links of n${number} are ${mode}${gossip ? ', gossip too' : ''}`);
  for (const link of cluster.linksOf(number)) link.mode = mode;
  if (gossip) await cluster.cutGossip(number, true);
  await sleep(rng.range(300, 4000));
  for (const link of cluster.linksOf(number)) link.mode = 'open';
  if (gossip) await cluster.cutGossip(number, false);
};

const oneWay: Fault = async (cluster, rng, log) => {
  const [from, to] = rng.shuffle(cluster.numbers);
  const mode = rng.pick(['held', 'cut'] as const);
  log(`the link from n${from} to n${to} is ${mode}`);
  const link = cluster.link(from!, to!);
  link.mode = mode;
  await sleep(rng.range(300, 4000));
  link.mode = 'open';
};

/** Partitions a node in one direction only. */
const oneWayPartition: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const mode = rng.pick(['held', 'cut'] as const);
  const isOutbound = rng.chance(0.5);
  log(`the ${isOutbound ? 'outbound' : 'inbound'} links of n${number} are ${mode}`);
  const links = cluster
    .others(number)
    .map((other) => (isOutbound ? cluster.link(number, other) : cluster.link(other, number)));
  for (const link of links) link.mode = mode;
  await sleep(rng.range(300, 4000));
  for (const link of links) link.mode = 'open';
};

const reset: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  log(`reset the links of n${number}`);
  for (const link of cluster.linksOf(number)) link.reset();
};

const slow: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const delayMs = rng.range(5, 400);
  log(`the links of n${number} are slower by ${delayMs} ms`);
  for (const link of cluster.linksOf(number)) link.delayMs = delayMs;
  await sleep(rng.range(300, 3000));
  for (const link of cluster.linksOf(number)) link.delayMs = 0;
};

const lossy: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const lossRate = rng.range(1, 10) / 100;
  log(`the links of n${number} lose ${lossRate * 100} %`);
  for (const link of cluster.linksOf(number)) link.lossRate = lossRate;
  await sleep(rng.range(300, 3000));
  for (const link of cluster.linksOf(number)) link.lossRate = 0;
};

/** Parts of a node's outgoing traffic that can be lost while its heartbeats arrive. */
const LOSSES = {
  // TLS sends certificates in one chunk, which must pass.
  'large packets': (bytes: Buffer) => bytes.length > 4000,
  'the bulk lane': (_bytes: Buffer, head: Buffer) => isBulkLane(head),
};
type Loss = keyof typeof LOSSES;

/** Returns the function that ends the loss. */
const lose = (cluster: ServerCluster, number: number, loss: Loss): (() => void) => {
  const links = cluster.others(number).map((other) => cluster.link(number, other));
  for (const link of links) link.loses = LOSSES[loss];
  return () => {
    for (const link of links) link.heal();
  };
};

const partlyLost: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const loss = rng.pick(Object.keys(LOSSES) as Loss[]);
  log(`n${number} loses ${loss}`);
  const heal = lose(cluster, number, loss);
  await sleep(rng.range(2000, 6000));
  heal();
};

/**
 * Writes large values to every group through another node, while one loses a part of its traffic.
 * @returns the function that ends the loss
 * @throws Error unless all are committed within `boundMs`. Requires a cluster without other faults
 */
export const expectMajorityCommits = async (
  cluster: ServerCluster,
  number: number,
  loss: Loss,
  boundMs: number,
): Promise<() => void> => {
  const heal = lose(cluster, number, loss);
  const untilMs = performance.now() + boundMs;
  const [through] = cluster.others(number);
  const put = async (key: string): Promise<void> => {
    const request = { method: 'PUT', body: 'x'.repeat(8000) };
    while ((await cluster.fetch(through!, `/kv/${key}`, request)).status !== 200 && performance.now() < untilMs);
  };
  const writes = Promise.all(Array.from({ length: 32 }, (_, i) => put(`majority${i}`)));
  await Promise.race([writes, sleep(boundMs)]);
  if (performance.now() < untilMs - 1) return heal;
  writes.catch(() => {});
  throw new Error(`The other nodes did not commit within ${boundMs} ms after n${number} lost ${loss}`);
};

/** Drops a node's responses to clients, which leaves the outcome of their requests unknown. */
export const responsesLost: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  log(`responses of n${number} are lost`);
  const link = cluster.clientLink(number);
  for (let times = rng.range(2, 8); times > 0; times--) {
    link.delayMs = 20;
    await sleep(rng.range(20, 100));
    link.reset();
    link.delayMs = 0;
    await sleep(rng.int(200));
  }
};

/** Waits up to 10 s for a second in which all links of a node are open, so that it acknowledges further writes. */
const staysConnected = async (cluster: ServerCluster, number: number): Promise<boolean> => {
  for (let polls = 0, openPolls = 0; polls < 100; polls++) {
    openPolls = cluster.linksOf(number).every(({ mode }) => mode === 'open') ? openPolls + 1 : 0;
    if (openPolls > 10) return true;
    await sleep(100);
  }
  return false;
};

/** A snapshot of a running node starts on other addresses, with the cluster's `join` or with its stored addresses. */
const cloneStarts: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const seeds = rng.chance(0.5) ? cluster.numbers.map((each) => cluster.gossip(each)) : [];
  log(`a clone of n${number} starts ${seeds.length > 0 ? 'with' : 'without'} --join`);
  const clone = await Outsider.clone(cluster, number);
  try {
    // A clone that lacks nothing and starts while the original is partitioned is a move, and rightly replaces it.
    if (await staysConnected(cluster, number)) await Promise.race([clone.start(seeds).exited, sleep(6000)]);
  } finally {
    await clone.remove();
  }
};

/** A node dies, and a node of another cluster with the same id takes its addresses for a while. */
const addressReused: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const stayMs = rng.range(1000, 6000);
  log(`a node of another cluster has the addresses of n${number} for ${stayMs} ms`);
  const foreign = await Outsider.blank(cluster, number);
  await cluster.kill(number);
  try {
    await foreign.takeAddresses(cluster);
    await sleep(stayMs);
  } finally {
    await foreign.remove();
  }
  await cluster.startNode(number);
};

/** A server with a member's name, blank or a cluster of one, names this cluster in its `join`. */
const wrongJoin: Fault = async (cluster, rng, log) => {
  const number = pickNode(cluster, rng);
  const isBlank = rng.chance(0.5);
  const seed = cluster.gossip(rng.pick(cluster.numbers));
  log(`a ${isBlank ? 'blank' : 'single-node'} server named n${number} joins at ${seed}`);
  const outsider = await Outsider.blank(cluster, number);
  try {
    if (!isBlank) {
      const alone = outsider.start([]);
      await Promise.race([alone.ready, alone.exited]);
      await outsider.stop();
    }
    await Promise.race([outsider.start([seed]).exited, sleep(6000)]);
  } finally {
    await outsider.remove();
  }
};

const NODE_FAULTS: readonly Fault[] = [
  ...[killed, killed, workerKilled, workerKilled, killedForLong, allKilled, stopped, stopped, stopped],
  ...[diskIsSlow, diskStalls, diskStalls, diskIsFull, diskFails, clockJumps],
];
const LINK_FAULTS: readonly Fault[] = [
  nodePartitioned,
  nodePartitioned,
  oneWay,
  oneWay,
  oneWayPartition,
  reset,
  slow,
  lossy,
  partlyLost,
  responsesLost,
];

/** Each list feeds one sequence of faults, and the sequences run concurrently. A repeated fault is more likely. */
const ALL_KINDS: readonly (readonly Fault[])[] = [NODE_FAULTS, LINK_FAULTS];

const IDENTITY_FAULTS: readonly Fault[] = [cloneStarts, addressReused, wrongJoin];

/** For a soak: identity faults start further processes, which takes too long for a single short round. */
export const SOAK_KINDS: readonly (readonly Fault[])[] = [
  [...NODE_FAULTS, ...IDENTITY_FAULTS, ...IDENTITY_FAULTS],
  LINK_FAULTS,
];

/** For five replicas. */
export const DOUBLE_KINDS: readonly (readonly Fault[])[] = [[twoFail], LINK_FAULTS];

/** Only the identity faults, beside the faults of links. */
export const IDENTITY_KINDS: readonly (readonly Fault[])[] = [IDENTITY_FAULTS, LINK_FAULTS];

/** What the two sequences of a single round begin with, so that it has these faults however slow the machine is. */
export const OPENING: readonly (readonly Fault[])[] = [
  [workerKilled, stopped, diskStalls, killed, diskIsFull],
  [responsesLost, nodePartitioned, oneWay, reset],
];

/**
 * Starts faults until `untilMs`, by `performance.now()`, and resolves when the last ones have ended. Each sequence
 * first runs its `opening`, in a random order.
 */
export const runNemesis = async (
  cluster: ServerCluster,
  rng: Rng,
  untilMs: number,
  log: (what: string) => void,
  kinds = ALL_KINDS,
  opening: typeof OPENING = [],
): Promise<void> => {
  const series = async (some: readonly Fault[], first: readonly Fault[], own: Rng) => {
    const due = own.shuffle(first);
    while (due.length > 0 || performance.now() < untilMs) {
      await sleep(own.range(200, 2000));
      await (due.pop() ?? own.pick(some))(cluster, own, log);
    }
  };
  await Promise.all(kinds.map((some, at) => series(some, opening[at] ?? [], rng.fork())));
};
