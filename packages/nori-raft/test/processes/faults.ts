// The faults of the process cluster, by name. A node fault may overlap with a link fault, but not with another of its
// own kind.
import { type Rng, sleep } from 'nori-testkit';
import { IDS, othersOf, type ProcessCluster } from './process-cluster.js';
import type { DiskMode } from './protocol.js';

/** Injects a fault at the node `id`, and undoes it after about `durationMs`. */
export type Fault = (cluster: ProcessCluster, id: string, durationMs: number, rng: Rng) => Promise<void>;

const disk =
  (mode: DiskMode): Fault =>
  async (cluster, id, durationMs) => {
    await cluster.node(id)!.request({ f: 'disk', mode });
    await sleep(durationMs);
    await cluster.node(id)!.request({ f: 'disk', mode: 'fine' });
  };

export const NODE_FAULTS: Readonly<Record<string, Fault>> = {
  // How much log the leader keeps depends on the size of the state, so the absence doubles until it is long enough.
  'kill until a snapshot is needed': async (cluster, id, _durationMs, rng) => {
    const other = rng.pick(othersOf(id));
    const { catchUps } = cluster;
    const advance = async (at: string, commands: number) => {
      const target = (await cluster.status(other))!.appliedIndex + commands;
      await cluster.untilStatus(at, ({ appliedIndex }) => appliedIndex >= target);
    };
    for (let commands = 200; ; commands *= 2) {
      await cluster.kill(id);
      await advance(other, commands);
      await cluster.startNode(id);
      await advance(id, 0);
      if (cluster.catchUps > catchUps) return;
      // After an earlier snapshot, the leader reserves its whole log for this node until it has seen it keep up.
      await advance(id, commands);
    }
  },
  pause: async (cluster, id, durationMs) => {
    cluster.node(id)!.signal('SIGSTOP');
    await sleep(durationMs);
    cluster.node(id)!.signal('SIGCONT');
  },
  kill: async (cluster, id, durationMs) => {
    await cluster.kill(id);
    await sleep(durationMs / 3);
    await cluster.startNode(id);
  },
  'stalled disk': disk('stalled'),
  'full disk': disk('full'),
  'failing disk': async (cluster, id, durationMs) => {
    await cluster.failDisk(id, durationMs);
    await cluster.startNode(id);
  },
  'graceful restart': async (cluster, id) => {
    await cluster.node(id)!.request({ f: 'close' });
    await cluster.kill(id);
    await cluster.startNode(id);
  },
  'wiped disk': async (cluster, id, durationMs, rng) => {
    await cluster.wipe(id);
    await sleep(durationMs / 3);
    await cluster.replace(id, rng.pick(othersOf(id)));
  },
  'kill of all nodes': async (cluster) => {
    await Promise.all(IDS.map((id) => cluster.kill(id)));
    await Promise.all(IDS.map((id) => cluster.startNode(id)));
  },
};

const partition =
  (mode: 'held' | 'cut', isOneWay: boolean): Fault =>
  async (cluster, id, durationMs, rng) => {
    const links = isOneWay ? [rng.pick(cluster.linksOf(id))] : cluster.linksOf(id);
    for (const link of links) link.mode = mode;
    await sleep(durationMs);
    for (const link of links) link.heal();
  };

export const LINK_FAULTS: Readonly<Record<string, Fault>> = {
  'one link held': partition('held', true),
  'one link cut': partition('cut', true),
  'all links held': partition('held', false),
  'all links cut': partition('cut', false),
  'links reset': async (cluster, id) => {
    for (const link of cluster.linksOf(id)) link.reset();
  },
  'slow links': async (cluster, id, durationMs, rng) => {
    const delayMs = rng.range(5, 250);
    for (const link of cluster.linksOf(id)) link.delayMs = delayMs;
    await sleep(durationMs);
    for (const link of cluster.linksOf(id)) link.heal();
  },
};
