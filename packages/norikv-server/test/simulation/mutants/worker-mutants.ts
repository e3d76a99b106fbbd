// Bugs in the rules for hosts with several workers.
import { mutant, patch } from './mutant.js';

export const WORKER_MUTANTS = [
  mutant(
    'two-voters-on-a-host',
    'workers: hosts=3',
    'A move between two workers may end by removing the replica of another host.',
    patch('domain/cluster/placement-plan', 'const sharing = sharingHosts(nodesOf(replicas));', 'const sharing = [];'),
  ),
  mutant(
    'promoted-before-replaced',
    'workers: workerAdded hosts=3',
    'A leader that cannot hand over promotes the learner on its own host.',
    patch('core/placement/placement-reconciler', 'countHosts(nodeIds) === 1', 'true'),
  ),
  mutant(
    'workers-raise-replication',
    'workers: hosts=2',
    'The replication factor rises with the workers instead of the hosts.',
    patch(
      'domain/cluster/placement-plan',
      'canHold(countHosts(up), REPLICATION_FACTOR)',
      'up.length >= REPLICATION_FACTOR',
    ),
    patch('domain/cluster/meta-state', 'const staying = this.stayingHosts();', 'const staying = this.#nodes.size;'),
  ),
  mutant(
    'worker-is-meta-voter',
    'workers: hosts=3',
    'A further worker votes in the meta group.',
    patch('domain/cluster/meta-voters', 'facts.staying.filter(isMainWorker)', 'facts.staying'),
    patch('domain/cluster/meta-voters', 'countHosts(staying)', 'staying.length'),
    patch('domain/cluster/meta-voters', 'countHosts(nodeIds)', 'nodeIds.length'),
  ),
  mutant(
    'clock-counts-workers',
    'workers: hostClockWrong hosts=3',
    'Each worker has a vote on the time.',
    patch('core/time/cluster-clock', 'const hosts = countHosts(members);', 'const hosts = members.length;'),
    patch('core/time/cluster-clock', ' && isMainWorker(nodeId) && nodeId !== ownMain', ''),
  ),
  mutant(
    'lost-host-is-many-failures',
    'workers: hostLost hosts=4 replaceAfterMs=6000',
    'The workers of a lost host count as separate failures, so their replicas are not replaced.',
    patch('domain/cluster/placement-plan', 'countHosts(absent) <= survived', 'absent.length <= survived'),
  ),
];
