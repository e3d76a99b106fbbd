// Each mutant removes a part of rule 35.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const stops = testsOf('core/health/stop-obstacles');
const states = testsOf('core/health/assess');
const exchange = testsOf('core/health/peer-facts');
const inCounts = (find: string, replace: string) => patch('core/health/state/voter-counts', find, replace);

export const HEALTH_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'unready-voter-counts',
    stops('down or not ready'),
    'A voter that is not ready counts.',
    inCounts("if (!facts.ready) return 'notReady';", ''),
  ),
  directed(
    'silent-voter-counts',
    stops('without a report'),
    'A voter without a report counts.',
    inCounts(
      "if (facts === undefined) return 'silent';",
      "if (facts === undefined) return this.#running.has(id) ? undefined : 'silent';",
    ),
  ),
  directed(
    'lagging-voter-counts',
    stops('a lagging replica blocks the others'),
    'A voter that is far behind counts.',
    inCounts("if (this.#behind.has(id)) return 'behind';", ''),
  ),
  directed(
    'damaged-voter-counts',
    stops('await their repair'),
    'A damaged voter counts.',
    inCounts('this.lossOf(stops, isDamaged)', 'this.lossOf(stops, true)'),
  ),
  directed(
    'unlinked-voters-count',
    stops('a missing link'),
    'Two voters without a link both count.',
    inCounts('other !== undefined', 'false'),
  ),
  directed(
    'learner-is-a-voter',
    stops('a learner blocks'),
    'A learner counts as a voter.',
    inCounts('Math.min(spareOf(voters), ', 'Math.min(spareOf(group.replicas), '),
  ),
  directed(
    'promotion-ignored',
    stops('a silent learner'),
    'A learner is never taken for a voter.',
    inCounts('voters.length < group.replicas.length', 'false'),
  ),
  directed(
    'meta-group-ignored',
    stops('no third node'),
    'A stop may cost the meta group its quorum.',
    inCounts('isAtRisk(this.meta)', 'false'),
  ),
  directed(
    'leaderless-group-serves',
    states('know no leader'),
    'A group without a leader counts as available.',
    inCounts('!hasShard(reports.get(id)?.leaderlessShards, group.firstShard)', 'true'),
  ),
  directed(
    'facts-outlast-their-process',
    exchange('its next connection'),
    'The facts of a process speak for the next one.',
    patch('core/health/peer-facts', '(links.get(id) ?? -Infinity)', '(links.has(id) ? Infinity : -Infinity)'),
  ),
  directed(
    'passing-facts-stay',
    exchange('passed by the next sample'),
    'A peer keeps facts that it saw between two samples.',
    patch('core/health/peer-facts', 'peer.sent?.outline !== withoutFigures(own)', 'false'),
  ),
  directed(
    'late-facts-win',
    exchange('arrive late'),
    'Older facts replace newer ones.',
    patch('core/health/peer-facts', 'facts.uptimeMs < (peer.facts?.uptimeMs ?? 0)', 'false'),
  ),
];
