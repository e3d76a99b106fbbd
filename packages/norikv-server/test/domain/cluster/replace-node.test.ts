// The meta state's side of a reused node ID, including commands that arrive late or twice.
import { describe, expect, test } from 'vitest';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { TOPOLOGY_LEVEL, USERS_LEVEL } from '../../../src/domain/cluster/features.js';
import {
  decodeMetaCommand,
  encodeMetaCommand,
  type MetaCommand,
  type NodeDescription,
} from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';

const node = (id: string, incarnation: string, level = TOPOLOGY_LEVEL): NodeDescription => ({
  id,
  incarnation,
  capabilities: capabilitiesOf('1.0.0', { buildLevel: level }),
  gossip: `${id}:7449`,
  http: '',
  stores: [],
});

const replace = (id: string, nonce: string, formerNumber: number): MetaCommand => ({
  type: 'replace-node',
  node: node(id, `blank-${nonce}`),
  formerNumber,
});

/** Four members. The only group has replicas 1 to 3 on n1 to n3. */
const cluster = (replicationFactor = 3) => {
  const state = new MetaState();
  let index = 0;
  const apply = (command: MetaCommand): string => {
    const result = state.apply(decodeMetaCommand(encodeMetaCommand(command)), ++index);
    return result.ok ? 'ok' : result.code;
  };
  const members = ['n1', 'n2', 'n3', 'n4'];
  apply({ type: 'form', settings: { shardCount: 4, groupCount: 1, replicationFactor, protocolVersion: 1 }, members });
  for (const id of members) apply({ type: 'register', node: node(id, 'old.1.a') });
  const replicas = () => state.groups[0]!.replicas.map(({ replicaId, nodeId }) => `${replicaId} on ${nodeId}`);
  return { state, apply, replicas };
};

describe('replace-node', () => {
  test('reserves a new number and new replica IDs, which only a node with that number can take', () => {
    const { state, apply, replicas } = cluster();
    const survivors = replicas().slice(1);
    expect(apply(replace('n1', 'a', 1))).toBe('ok');
    expect(replicas()).toEqual([...survivors, '4 on n1']);
    expect(MetaState.decode(state.encode()).level).toBe(TOPOLOGY_LEVEL);
    const join = (incarnation: string) => apply({ type: 'join', node: node('n1', incarnation) });
    expect(['old.2.b', 'new.1.c..6', 'blank-b.0...5'].map(join)).toEqual(['OTHER_LOG', 'OTHER_LOG', 'OTHER_LOG']);
    expect(['new.1.c..5', 'other.1.d..5'].map(join)).toEqual(['ok', 'OTHER_LOG']);
    expect(state.nodes.get('n1')).toMatchObject({ number: 5, incarnation: 'new.1.c..5' });
  });

  test('leaves a successor untouched by delayed commands for earlier members', () => {
    const { state, apply } = cluster();
    const earlier: MetaCommand[] = [
      { type: 'register', node: node('n1', 'old.2.b') },
      { type: 'decommission', id: 'n1', isLeaving: true },
      replace('n1', 'a', 1),
      { type: 'join', node: node('n1', 'new.1.c..5') },
      { type: 'decommission', id: 'n1', isLeaving: true, successor: 5 },
      replace('n1', 'b', 5),
    ];
    for (const command of earlier) expect(apply(command)).toBe('ok');
    // The same directory has applied again.
    for (const last of [replace('n1', 'b', 5), { type: 'join', node: node('n1', 'new.1.c..6') } as const]) {
      expect(apply(last)).toBe('ok');
      const before = state.encode();
      for (const command of [...earlier, replace('n1', 'rival', 5)]) apply(command);
      expect(state.encode()).toEqual(before);
    }
    expect([state.nodes.get('n1')!.number, state.leavingNodes.size]).toEqual([6, 0]);
  });

  test('adds no replica to a group that already has a replacement', () => {
    const { apply, replicas } = cluster();
    const survivors = replicas().slice(1);
    apply({ type: 'add-replica', groupIndex: 0, nodeId: 'n4' });
    apply(replace('n1', 'a', 1));
    expect(replicas()).toEqual([...survivors, '4 on n4']);
  });

  test('is refused for the only replica of a group, a node with a log, and beside an older member', () => {
    const { state, apply } = cluster(1);
    expect(apply(replace('n1', 'a', 1))).toBe('NODE_BUSY');
    expect(apply({ type: 'replace-node', node: node('n2', 'new.1.c'), formerNumber: 2 })).toBe('INVALID');
    apply({ type: 'register', node: node('n3', 'old.2.b', USERS_LEVEL) });
    expect(apply(replace('n2', 'a', 2))).toBe('TOO_OLD');
    expect(state.level).toBeLessThan(TOPOLOGY_LEVEL);
  });
});
