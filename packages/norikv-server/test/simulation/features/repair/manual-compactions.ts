// Runs `norikv compact` during the faults. A node that reports `done` must have lost a value that was deleted before.
import type { Rng } from 'nori-testkit';
import { NodeError } from '../../../../src/domain/node-error.js';
import { tablesWith } from '../../../table-markers.js';
import { DATA_DIR } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';

/** @throws Error if a table of such a node has the value */
export const compactRepeatedly = async (sim: Simulation, rng: Rng): Promise<void> => {
  const caller = sim.newCaller('forwarded');
  for (let round = 0; !sim.isOver; round++) {
    const [key, value] = [`{erased ${round}}`, `erased value ${round}.`];
    const isAcknowledged = async (request): Promise<boolean> =>
      !['failed', 'unknown'].includes((await caller.send(request)).kind);
    const isWritten = await isAcknowledged({ kind: 'put', key, value });
    if (rng.chance(0.5)) await rng.pick(sim.nodes).flushTables();
    const isDeleted = isWritten && (await isAcknowledged({ kind: 'delete', key }));

    const node = rng.pick(sim.nodes);
    const request = { nodeIds: [], bytesPerSecond: rng.pick([0, 64 * 1024]), runId: rng.pick(['', `run ${round}`]) };
    const consume = async (): Promise<void> => {
      const processes = new Map(sim.nodes.map((each) => [each, each.parts]));
      try {
        for await (const event of node.parts?.compaction.compact({ ...request, cancel: false }) ?? []) {
          if (event.type !== 'state' || event.verdict !== 'done' || !isDeleted) continue;
          const compacted = sim.nodes.find(({ nodeId }) => nodeId === event.nodeId);
          // Its disk may have been exchanged.
          if (compacted?.parts === undefined || compacted.parts !== processes.get(compacted)) continue;
          const found = await tablesWith(compacted.files, DATA_DIR, value);
          if (found.length > 0) throw new Error(`${event.nodeId} is compacted, but ${found} has "${value}"`);
          sim.count('value erased');
        }
      } catch (error) {
        if (!(error instanceof NodeError && error.code === 'ALREADY_EXISTS')) throw error;
      }
    };
    if (node.parts !== undefined) {
      await Promise.race([new Promise((resolve) => node.run(() => resolve(consume()))), node.ended]);
    }
    await sim.pause(rng.range(500, 4000));
  }
};
