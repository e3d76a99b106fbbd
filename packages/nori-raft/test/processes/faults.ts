// Seeded faults for the process cluster. Process and disk faults run concurrently with link faults.
import { type Rng, sleep } from 'nori-testkit';
import { NUMBERS, type ProcessCluster } from './process-cluster.js';

/** Injects a fault, reports its name, and undoes it after a while. */
type InjectedFault = (cluster: ProcessCluster, rng: Rng, tell: (what: string) => void) => Promise<void>;

const killed: InjectedFault = async (cluster, rng, tell) => {
  const all = rng.chance(0.2);
  const numbers = all ? NUMBERS : [rng.pick(NUMBERS)];
  tell(`kill ${numbers.join(', ')}`);
  await Promise.all(numbers.map((number) => cluster.kill(number)));
  await sleep(rng.int(1200));
  await Promise.all(numbers.map((number) => cluster.startNode(number)));
};

const killedForLong: InjectedFault = async (cluster, rng, tell) => {
  const number = rng.pick(NUMBERS);
  tell(`kill ${number} for long`);
  await cluster.kill(number);
  await sleep(rng.range(2500, 4000));
  await cluster.startNode(number);
};

const stopped: InjectedFault = async (cluster, rng, tell) => {
  const node = rng.pick(NUMBERS);
  tell(`stop ${node}`);
  const process = cluster.node(node)!;
  process.signal('SIGSTOP');
  await sleep(rng.range(100, 2500));
  process.signal('SIGCONT');
};

const diskStalls: InjectedFault = async (cluster, rng, tell) => {
  const number = rng.pick(NUMBERS);
  tell(`stall the disk of ${number}`);
  await cluster.node(number)!.request({ f: 'disk', mode: 'stalled' }, 2000);
  await sleep(rng.range(200, 3000));
  await cluster.node(number)!.request({ f: 'disk', mode: 'fine' }, 2000);
};

const diskIsFull: InjectedFault = async (cluster, rng, tell) => {
  const number = rng.pick(NUMBERS);
  tell(`fill the disk of ${number}`);
  await cluster.node(number)!.request({ f: 'disk', mode: 'full' }, 2000);
  await sleep(rng.range(200, 3000));
  await cluster.node(number)!.request({ f: 'disk', mode: 'fine' }, 2000);
};

const diskFails: InjectedFault = async (cluster, rng, tell) => {
  const number = rng.pick(NUMBERS);
  tell(`fail the disk of ${number}`);
  await cluster.failDisk(number, 1500);
  await sleep(rng.int(1000));
  await cluster.startNode(number);
};

const transferred: InjectedFault = async (cluster, rng, tell) => {
  const [from, to] = [rng.pick(NUMBERS), rng.pick(NUMBERS)];
  const group = rng.int(cluster.groups);
  tell(`transfer group ${group} from ${from} to ${to}`);
  await cluster.node(from)!.request({ f: 'transfer', group, to }, 1000);
};

const nodeIsCutOff: InjectedFault = async (cluster, rng, tell) => {
  const number = rng.pick(NUMBERS);
  const mode = rng.pick(['held', 'cut'] as const);
  tell(`links of ${number} are ${mode}`);
  for (const link of cluster.linksOf(number)) link.mode = mode;
  await sleep(rng.range(200, 3000));
  for (const link of cluster.linksOf(number)) link.mode = 'open';
};

const oneWay: InjectedFault = async (cluster, rng, tell) => {
  const [from, to] = rng.shuffle(NUMBERS);
  const mode = rng.pick(['held', 'cut'] as const);
  tell(`the link from ${from} to ${to} is ${mode}`);
  const link = cluster.link(from!, to!);
  link.mode = mode;
  await sleep(rng.range(200, 3000));
  link.mode = 'open';
};

const reset: InjectedFault = async (cluster, rng, tell) => {
  const number = rng.pick(NUMBERS);
  tell(`reset the links of ${number}`);
  for (const link of cluster.linksOf(number)) link.reset();
};

const slow: InjectedFault = async (cluster, rng, tell) => {
  const number = rng.pick(NUMBERS);
  const delayMs = rng.range(5, 250);
  tell(`links of ${number} are slower by ${delayMs} ms`);
  for (const link of cluster.linksOf(number)) link.delayMs = delayMs;
  await sleep(rng.range(300, 2000));
  for (const link of cluster.linksOf(number)) link.delayMs = 0;
};

const OF_NODES: readonly InjectedFault[] = [
  ...[killed, killed, killedForLong, stopped, stopped, diskStalls, diskStalls, diskIsFull, diskFails, transferred],
];
const OF_LINKS: readonly InjectedFault[] = [nodeIsCutOff, nodeIsCutOff, oneWay, oneWay, reset, slow];

/** Injects faults until `untilMs` on `performance.now()`, and lets each run to its end. */
export async function injectFaults(
  cluster: ProcessCluster,
  rng: Rng,
  untilMs: number,
  tell: (what: string) => void,
): Promise<void> {
  const series = async (kinds: readonly InjectedFault[], own: Rng) => {
    while (performance.now() < untilMs) {
      await sleep(own.range(100, 1500));
      await own.pick(kinds)(cluster, own, tell);
    }
  };
  await Promise.all([series(OF_NODES, rng.fork()), series(OF_LINKS, rng.fork())]);
}
