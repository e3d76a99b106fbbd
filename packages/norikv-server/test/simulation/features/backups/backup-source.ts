// The cluster as a backup command reaches it: the real messages, over the simulated links.
import { create, type DescMethod } from '@bufbuild/protobuf';
import type { Rng } from 'nori-testkit';
import { Backup } from 'norikv-protocol';
import {
  type BackupCall,
  type BackupMethod,
  backupClient,
  backupHandlers,
  WORK_TIMEOUT_MS,
} from '../../../../src/adapters/backup/messages.js';
import { NodeError } from '../../../../src/domain/node-error.js';
import type { BackupSource } from '../../../../src/ports/backup.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';

const TIMEOUT_MARGIN_MS = 3_000;

export interface SourceOptions {
  /** The command's host. */
  readonly name: string;
  /** The node that it contacts first. Default: any. */
  readonly endpoint?: SimulatedNode;
  /** The probability that a call is executed, but its response is lost. Default: 0. */
  readonly lossRate?: number;
}

/** Calls go to one node until one of them fails, and then to any. */
export const backupSource = (sim: Simulation, rng: Rng, options: SourceOptions): BackupSource => {
  const { name, lossRate = 0 } = options;
  let endpoint = options.endpoint ?? rng.pick(sim.nodes);

  const send = (node: SimulatedNode, method: BackupMethod, request: object): Promise<object> =>
    new Promise((resolve, reject) => {
      const fail = (why: string): void => reject(new NodeError('UNAVAILABLE', `${node.nodeId} ${why}.`));
      const timer = sim.clock.setTimer(WORK_TIMEOUT_MS[method] + TIMEOUT_MARGIN_MS, () => fail('did not respond'));
      const respond = (settle: () => void): void =>
        sim.wires.send(node.nodeId, name, 'backup', () => {
          timer.cancel();
          if (rng.chance(lossRate)) fail('lost its connection');
          else settle();
        });
      // A process that is down or ends resets the connection.
      void node.ended.then(() => respond(() => fail('is down')));
      sim.wires.send(name, node.nodeId, 'backup', () =>
        node.run(() => {
          if (node.backup === undefined) return respond(() => fail('is starting'));
          backupHandlers(node.backup)
            [method](request as never)
            .then(
              (response) => respond(() => resolve(response)),
              (error: unknown) => respond(() => reject(error)),
            );
        }, name),
      );
    });

  const call: BackupCall = async (method, request, nodeId = '') => {
    const { input, output }: DescMethod = Backup.method[method];
    try {
      const response = await send(endpoint, method, create(input, { ...request, target: { nodeId } }));
      return create(output, response as never) as never;
    } catch (error) {
      endpoint = rng.pick(sim.nodes);
      throw error;
    }
  };
  return backupClient(call);
};
