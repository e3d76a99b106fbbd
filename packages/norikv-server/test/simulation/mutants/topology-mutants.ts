// The mutants of the replication factor's changes (docs/rules.md, 27).
import { type DirectedMutant, directed, mutant, patch, testsOf, type WorldMutant } from './mutant.js';

const replicas = testsOf('wiring/replicas.integration');

export const TOPOLOGY_MUTANTS: readonly WorldMutant[] = [
  mutant(
    'lowering-ignores-failures',
    'replicationFactor: twoDownAndLowered',
    'A lowering drops live replicas and keeps dead ones (rule 27).',
    patch('domain/cluster/lowering', '[...health, spread, ...preference]', '[spread, ...preference]'),
  ),
];

export const DIRECTED_TOPOLOGY_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'lowering-trusts-gossip',
    replicas('whose disks have just stalled'),
    'A lowering drops live replicas beside those that store nothing.',
    patch('core/placement/lowering-step', 'await control.confirmVoters(idsOf(running))', 'idsOf(running)'),
  ),
  directed(
    'lowering-drops-the-heir',
    replicas('a learner takes the place'),
    'A raise that is turned back keeps a dead voter, and drops the live learners.',
    patch('core/placement/lowering-step', 'running.length < replicationFactor && heirs.length > 0', 'false'),
  ),
  directed(
    'lowering-keeps-damage',
    replicas('drops damaged replicas'),
    'A lowering drops intact replicas and keeps damaged ones.',
    patch('core/placement/lowering-step', '?.includes(group)', '?.includes(-1)'),
  ),
  directed(
    'lowering-awaits-no-repair',
    replicas('waits for a repair'),
    'A lowering drops intact replicas that are down, and keeps damaged ones.',
    patch('core/placement/lowering-step', 'if (keepsDamage &&', 'if (false &&'),
  ),
  directed(
    'late-choice-applied',
    testsOf('domain/cluster/topology')('a delayed duplicate'),
    'A delayed duplicate of a command undoes a later choice.',
    patch('domain/cluster/meta-state', 'command.revision !== this.#topology.revision', 'false'),
  ),
];
