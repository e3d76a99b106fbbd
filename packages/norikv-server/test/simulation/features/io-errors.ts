// Disks that fail with an I/O error. A node may stop because of one, but it must acknowledge nothing that it could lose.
import type { Rng } from 'nori-testkit';
import type { Simulation } from '../runner/simulation.js';
import type { Fault, Feature } from './feature.js';

const POLL_MS = 50;

/** Some operations of one disk fail. If the node stops, its supervisor restarts it, at first on the failing disk. */
const failing =
  (what: string, ...kinds: readonly string[]): Fault =>
  (sim: Simulation, rng: Rng) =>
    sim.exclusively(async () => {
      const node = rng.pick(sim.nodes);
      const path = rng.pick([/\/raft\//, /\/tables\//, /./]);
      const rule = { on: kinds, path, after: rng.int(4), times: rng.pick([1, 1, 3, Number.POSITIVE_INFINITY]) };
      sim.log(`${what} of ${node.nodeId} fail ${rule.times} times, in the files ${path}`);
      node.harmedAtMs = Number.POSITIVE_INFINITY;
      node.mayExit = true;
      let injected = { disk: node.disk, fault: node.disk.inject({ ...rule, writtenFraction: rng.pick([0, 0.5]) }) };
      node.run(() => void node.flushTables());
      for (let leftMs = rng.range(500, 4000); leftMs > 0; leftMs -= POLL_MS) {
        await sim.pause(POLL_MS);
        if (node.failure === undefined) continue;
        sim.log(`${node.nodeId} stops: ${node.failure.message}`);
        sim.count('stopped by an I/O error');
        node.kill(false);
        sim.count(`${what} failed`, injected.fault.hits);
        injected.fault.remove();
        if (rng.chance(0.5)) break;
        injected = { disk: node.disk, fault: node.disk.inject(rule) };
        void sim.restart(node);
      }
      sim.count(`${what} failed`, injected.fault.hits);
      injected.fault.remove();
      // A node may notice the error only now.
      await sim.pause(1000);
      if (node.failure !== undefined) node.kill(false);
      node.mayExit = false;
      await sim.restart(node);
      if (rng.chance(0.5)) return;
      // What a failed sync has left in the page cache stays readable, but is not on the disk.
      await sim.pause(rng.range(0, 2000));
      sim.log(`${node.nodeId} loses power after its I/O errors`);
      node.kill(true);
      await sim.restart(node);
    });

export const ioErrors: Feature = {
  kind: 'fault',
  faults: [
    {
      writesFail: failing('writes', 'write', 'truncate'),
      syncsFail: failing('syncs', 'datasync', 'sync-dir'),
      namesFail: failing('changes of names', 'create', 'rename', 'unlink'),
    },
  ],
  events: { rare: ['writes failed', 'syncs failed', 'changes of names failed', 'stopped by an I/O error'] },
};
