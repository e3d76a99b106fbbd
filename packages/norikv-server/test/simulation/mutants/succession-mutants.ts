// The parts of the rule on replaced clusters, each with the test that fails without it.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const replacement = testsOf('core/cluster/replacement');

export const SUCCESSION_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'stopped-without-a-quorum',
    replacement('is not stopped by'),
    'A restore that was abandoned before it had a quorum stops the running cluster.',
    patch('core/cluster/succession-monitor', 'if (hasHadQuorum(descriptor)) replacement', 'replacement'),
  ),
  directed(
    'stopped-by-a-predecessor',
    replacement('is not stopped by'),
    'Any cluster of the lineage stops a node, also the one that it has replaced.',
    patch('core/cluster/replacement', 'isSuccessorClusterId(clusterId, this.#deps.clusterId) &&', ''),
  ),
  directed(
    'replacement-not-stored',
    replacement('stays stopped after a restart'),
    'A replaced node serves again after a restart.',
    patch('core/cluster/replacement', 'await file.save(', 'void ('),
  ),
  directed(
    'replaced-node-gives-a-quorum',
    replacement('gives no quorum to a member that still serves'),
    'A replaced node acknowledges the entries of a leader that has not stopped.',
    patch('core/cluster/succession-monitor', 'return replacement.error !== undefined &&', 'return false &&'),
  ),
  directed(
    'reinstatement-undone',
    replacement('is reinstated for one successor'),
    'The successor, or a member that was down, stops a reinstated cluster again.',
    patch(
      'core/cluster/replacement',
      'isOverruled && !this.#known.get(clusterId)',
      'isOverruled !== this.#known.get(clusterId)',
    ),
  ),
];
