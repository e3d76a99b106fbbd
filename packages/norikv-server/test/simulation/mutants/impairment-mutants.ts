// Bugs in the rule that keeps impaired nodes from leading.
import { mutant, patch, raft } from './mutant.js';

const FITNESS = 'core/placement/leader-fitness';
const LINKS = 'core/cluster/link-monitor';

export const IMPAIRMENT_MUTANTS = [
  mutant(
    'leads-without-a-link',
    'impairedNodes: spread linkLost',
    'A node keeps its leaderships beside a missing link.',
    patch(FITNESS, 'PENALTIES[reason]', "(reason === 'link' ? 0 : PENALTIES[reason])"),
  ),
  mutant(
    'leads-on-a-slow-disk',
    'impairedNodes: spread diskSlowed',
    'A node keeps its leaderships on a slow disk.',
    patch(FITNESS, 'PENALTIES[reason]', "(reason === 'disk' ? 0 : PENALTIES[reason])"),
  ),
  mutant(
    'silent-link-unnoticed',
    'impairedNodes: spread linkLost',
    'Only a closed connection makes a link suspect.',
    patch(LINKS, 'last?.isAwaited &&', 'false &&'),
  ),
  mutant(
    'late-reconnect-impairs',
    'impairedNodes: hostClosed',
    'A peer that has reconnected to a third node first counts as a missing link.',
    patch(LINKS, 'Math.min(RECONNECT_MS,', 'Math.min(0,'),
  ),
  mutant(
    'balancer-ignores-penalties',
    'impairedNodes: spread linkLost',
    'Leaderships return to an impaired preferred leader.',
    raft('multi/leadership/leader-transfers', 'this.penaltyOf(node) === 0 && ', ''),
  ),
];
