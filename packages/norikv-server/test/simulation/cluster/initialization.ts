// The first start of a simulated cluster: `norikv init`, which some runs interrupt, repeat and send to two nodes.
import type { Rng } from 'nori-testkit';
import { IDENTITY_FILE } from '../../../src/domain/cluster/identity-file.js';
import type { Simulation } from '../runner/simulation.js';
import { DATA_DIR, type SimulatedNode } from './simulated-node.js';

const WAIT_MS = 60_000;
/** Longer than gossip takes to withdraw a request. */
const SETTLE_MS = 15_000;

/** Resolves with the cluster's ID, or with undefined if the request fails or its node ends. */
const request = async (sim: Simulation, node: SimulatedNode, waitMs: number): Promise<string | undefined> => {
  while (node.isUp && node.service === undefined) await sim.pause(1);
  const { service, ended } = node;
  // Releases up to 0.8.0 create their cluster by themselves.
  if (service === undefined || !('init' in service)) return undefined;
  const response = new Promise<string>((resolve) =>
    node.run(() => resolve(service.init(waitMs, new AbortController().signal))),
  );
  return Promise.race([response.catch(() => undefined), ended.then(() => undefined)]);
};

const hasCluster = async ({ files: disk }: SimulatedNode): Promise<boolean> => {
  const path = `${DATA_DIR}/${IDENTITY_FILE}`;
  if ((await disk.stat(path)) === undefined) return false;
  const file = await disk.open(path, 'read');
  const bytes = new Uint8Array(file.sizeSync());
  await file.read(bytes, 0);
  await file.close();
  return JSON.parse(new TextDecoder().decode(bytes)).phase === 'formed';
};

/** Crashes all nodes during a request. Unless one had completed it, their restart must not create a cluster. */
const interrupt = async (sim: Simulation, rng: Rng): Promise<void> => {
  const { nodes } = sim;
  const isCreated = async (): Promise<boolean> =>
    (await Promise.all(nodes.map((node) => hasCluster(node)))).includes(true);
  for (const node of nodes) void node.start();
  await sim.pause(rng.range(1000, 3000));
  if (await isCreated()) throw new Error('A cluster was created without a request');
  void request(sim, rng.pick(nodes), WAIT_MS);
  await sim.pause(rng.range(0, 40));
  sim.log('all nodes crash during the request');
  for (const node of nodes) node.kill(rng.chance(0.5));
  if (await isCreated()) return;
  sim.count('init interrupted');
  for (const node of nodes) void node.start();
  await sim.pause(SETTLE_MS);
  if (await isCreated()) throw new Error('An interrupted request created a cluster after a restart');
  for (const node of nodes) node.kill(false);
};

/** Starts the initial members, and resolves when they serve. @throws Error if requests report different clusters */
export const initialize = async (sim: Simulation, rng: Rng): Promise<void> => {
  const { nodes, profile } = sim;
  const isReleased = sim.shared.installed.size > 0;
  if (profile.interruptsInit && !isReleased && nodes.length > 1) await interrupt(sim, rng);
  const started = Promise.all(nodes.map((node) => node.start()));
  const asked = isReleased ? nodes : Array.from({ length: rng.range(1, 2) }, () => rng.pick(nodes));
  const ids = await Promise.all(asked.map((node) => request(sim, node, WAIT_MS)));
  if (new Set(ids.filter(Boolean)).size > 1) throw new Error(`The requests created two clusters: ${ids.join(', ')}`);
  await started;
};
