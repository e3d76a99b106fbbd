import { describe, expect, test } from 'vitest';
import { votesWhereNeeded } from '../../../src/core/cluster/successor-progress.js';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { TOPOLOGY_LEVEL } from '../../../src/domain/cluster/features.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { META_GROUP } from '../../../src/domain/cluster/groups.js';
import type { MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';

/** Four members, one of them a successor. The only group had replicas 1 to 3 on n1 to n3. */
const afterReplacing = (successor: string) => {
  const state = new MetaState();
  let index = 0;
  const apply = (command: MetaCommand): void => expect(state.apply(command, ++index)).toEqual({ ok: true });
  const capabilities = capabilitiesOf('1.0.0', { buildLevel: TOPOLOGY_LEVEL });
  const node = (id: string, incarnation: string) => ({
    id,
    incarnation,
    capabilities,
    gossip: '',
    http: '',
    stores: [],
  });
  const members = ['n1', 'n2', 'n3', 'n4'];
  apply({
    type: 'form',
    settings: { shardCount: 4, groupCount: 1, replicationFactor: 3, protocolVersion: 1 },
    members,
  });
  for (const id of members) apply({ type: 'register', node: node(id, 'old.1.a') });
  apply({ type: 'replace-node', node: node(successor, 'blank-a'), formerNumber: state.nodes.get(successor)!.number });
  const metaVoters = Array.from(state.nodes.values(), ({ number }) => number);
  const isDoneWith = (voters: number[]): boolean =>
    votesWhereNeeded(successor, state, (group) => ({
      config: votersOnly(group === META_GROUP ? metaVoters : voters),
    }));
  return { apply, isDoneWith };
};

describe('votesWhereNeeded', () => {
  test('waits for the replica that replaces a lost one, also if its group starts to move meanwhile', () => {
    const { apply, isDoneWith } = afterReplacing('n1');
    expect([isDoneWith([2, 3]), isDoneWith([2, 3, 4])]).toEqual([false, true]);
    apply({ type: 'add-replica', groupIndex: 0, nodeId: 'n4' });
    expect([isDoneWith([2, 3]), isDoneWith([2, 3, 4])]).toEqual([false, true]);
  });

  test('does not wait for a replica that rebalancing moves to the successor', () => {
    const { apply, isDoneWith } = afterReplacing('n4');
    apply({ type: 'add-replica', groupIndex: 0, nodeId: 'n4' });
    expect(isDoneWith([])).toBe(true);
  });
});
