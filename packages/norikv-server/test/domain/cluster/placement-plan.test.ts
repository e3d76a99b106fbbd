// Clusters of any size lose or gain nodes, and end with every group fully replicated and evenly placed.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { MetaCommand, NodeDescription } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { type NodeStanding, planChanges, replicaLoads, surplusOf } from '../../../src/domain/cluster/placement-plan.js';

const SHARDS = 64;
const UNDER_WAY_MAX = 5;
const ROUNDS_MAX = 1000;

const names = (count: number, from = 1): string[] => Array.from({ length: count }, (_, i) => `n${from + i}`);
const describeNode = (id: string): NodeDescription => ({
  ...{ id, incarnation: `log of ${id}`, version: '1', gossip: '', http: '', stores: [] },
});

class World {
  readonly state = new MetaState();
  readonly standing = new Map<string, NodeStanding>();
  #index = 0;
  added = 0;

  constructor(nodes: number, replicationFactor = 3) {
    const settings = { shardCount: SHARDS, groupCount: SHARDS, replicationFactor, protocolVersion: 1 };
    this.do({ type: 'form', settings, members: names(nodes) });
  }

  do(command: MetaCommand): void {
    expect(this.state.apply(command, ++this.#index)).toEqual({ ok: true });
    if (command.type === 'add-replica') this.added++;
  }

  readonly standingOf = (id: string): NodeStanding => this.standing.get(id) ?? 'here';

  plan(): MetaCommand[] {
    return planChanges(this.state, this.standingOf, UNDER_WAY_MAX);
  }

  /**
   * Plans changes and completes some of the moves in progress, until nothing is left to do.
   * @param standingOf the view of the groups' leaders
   */
  settle(choose: (count: number) => number, standingOf = this.standingOf): void {
    const { groups } = this.state;
    for (let round = 0; round < ROUNDS_MAX; round++) {
      const commands = this.plan();
      for (const command of commands) this.do(command);
      const changing = groups.flatMap(({ replicas }, shard) =>
        replicas.length > this.state.settings!.replicationFactor ? [shard] : [],
      );
      expect(changing.length).toBeLessThanOrEqual(UNDER_WAY_MAX);
      if (commands.length === 0 && changing.length === 0) return;
      if (changing.length === 0) continue;
      const shard = changing[choose(changing.length)]!;
      const { replicaId } = surplusOf(groups[shard]!, standingOf, replicaLoads(this.state));
      this.do({ type: 'remove-replica', groupIndex: shard, replicaId });
    }
    throw new Error('It never ends');
  }

  /** The spread of replica counts and of preferred leader counts across the nodes. */
  unevenness(): readonly [number, number] {
    const ids = [...this.state.nodes.keys()].filter((id) => this.standingOf(id) === 'here');
    const loads = replicaLoads(this.state);
    const leads = ids.map((id) => this.state.groups.filter(({ replicas }) => replicas[0]!.nodeId === id).length);
    const spread = (counts: number[]) => Math.max(...counts) - Math.min(...counts);
    return [spread(ids.map((id) => loads.get(id)!)), spread(leads)];
  }
}

const expectEven = (world: World): void => {
  const [replicas, leads] = world.unevenness();
  expect(replicas).toBeLessThanOrEqual(1);
  // With so few groups, the nodes that lead most may share none with the node that leads least. In 18,000 runs the
  // spread was two in 4 % and three in 0.3 %. It is four in one of several ten thousand.
  expect(leads).toBeLessThanOrEqual(5);
};

const anyChoice = fc.infiniteStream(fc.nat()).map((stream) => (count: number) => stream.next().value % count);

describe('the placement plan', () => {
  test('leaves a balanced cluster unchanged', () => {
    for (let nodes = 1; nodes <= 9; nodes++) expect(new World(nodes, Math.min(3, nodes)).plan()).toEqual([]);
  });

  test('re-replicates the groups of a node that is gone, and balances the leaders', () => {
    fc.assert(
      fc.property(fc.integer({ min: 4, max: 9 }), fc.nat(), anyChoice, (nodes, which, choose) => {
        const world = new World(nodes);
        const lost = `n${(which % nodes) + 1}`;
        const had = replicaLoads(world.state).get(lost)!;
        world.standing.set(lost, 'gone');
        world.settle(choose);
        expect(replicaLoads(world.state).get(lost)).toBe(0);
        // A group that the emptiest nodes already host goes to another node, which needs a further move later.
        expect(world.added).toBeGreaterThanOrEqual(had);
        expect(world.added).toBeLessThanOrEqual(had + nodes);
        for (const { replicas } of world.state.groups) expect(new Set(replicas.map((r) => r.nodeId)).size).toBe(3);
        expectEven(world);
        // A node that has been replaced does not block the replacement of the next one.
        world.standing.set(names(nodes).find((id) => id !== lost)!, 'gone');
        if (nodes > 4) expect(world.plan()).not.toEqual([]);
      }),
    );
  });

  test("replaces a node that is gone even if the groups' leaders see it as only away", () => {
    for (let nodes = 4; nodes <= 9; nodes++) {
      const world = new World(nodes);
      const had = replicaLoads(world.state).get('n1')!;
      world.standing.set('n1', 'gone');
      world.settle(
        () => 0,
        (id) => (id === 'n1' ? 'away' : 'here'),
      );
      expect(replicaLoads(world.state).get('n1')).toBe(0);
      expect(world.added).toBeLessThanOrEqual(had + nodes);
    }
  });

  test('gives new nodes their share with few extra moves', () => {
    fc.assert(
      fc.property(fc.integer({ min: 3, max: 7 }), fc.integer({ min: 1, max: 3 }), anyChoice, (nodes, more, choose) => {
        const world = new World(nodes);
        for (const id of names(more, nodes + 1)) world.do({ type: 'join', node: describeNode(id) });
        world.settle(choose);
        expectEven(world);
        // In one of several ten thousand runs the extra moves exceed the number of nodes.
        expect(world.added).toBeLessThanOrEqual(Math.ceil((3 * SHARDS) / (nodes + more)) * more + 2 * nodes);
      }),
    );
  });

  test('drains a decommissioned node and then removes it', () => {
    fc.assert(
      fc.property(fc.integer({ min: 4, max: 9 }), fc.nat(), anyChoice, (nodes, which, choose) => {
        const world = new World(nodes);
        const id = `n${(which % nodes) + 1}`;
        world.do({ type: 'decommission', id, isLeaving: true });
        world.standing.set(id, 'leaving');
        world.settle(choose);
        expect(world.state.nodes.has(id)).toBe(false);
        for (const { replicas } of world.state.groups) expect(new Set(replicas.map((r) => r.nodeId)).size).toBe(3);
        expectEven(world);
      }),
    );
  });

  test('moves unreplicated groups only off a decommissioned node', () => {
    const world = new World(1, 1);
    world.do({ type: 'join', node: describeNode('n2') });
    expect(world.plan()).toEqual([]);
    world.do({ type: 'decommission', id: 'n1', isLeaving: true });
    world.standing.set('n1', 'leaving');
    world.settle(() => 0);
    const isMoved = ({ replicas }: (typeof world.state.groups)[number]) =>
      replicas.length === 1 && replicas[0]!.nodeId === 'n2';
    expect(world.state.groups.every(isMoved)).toBe(true);
  });

  test('raises the replication factor to three as soon as a smaller cluster has three nodes', () => {
    for (const founders of [1, 2]) {
      const world = new World(founders, founders);
      for (const id of names(3 - founders, founders + 1)) world.do({ type: 'join', node: describeNode(id) });
      world.standing.set('n3', 'away');
      expect(world.plan()).toEqual([]);
      world.standing.delete('n3');
      world.settle(() => 0);
      for (const { replicas } of world.state.groups) expect(new Set(replicas.map((r) => r.nodeId)).size).toBe(3);
      expectEven(world);
    }
  });

  test('waits while a node may return, two nodes are down, or too few are left', () => {
    const away = new World(5);
    away.standing.set('n1', 'away');
    expect(away.plan()).toEqual([]);
    away.standing.set('n1', 'gone');
    expect(away.plan()).toHaveLength(UNDER_WAY_MAX);
    away.standing.set('n2', 'away');
    expect(away.plan()).toEqual([]);
    const three = new World(3);
    three.standing.set('n3', 'gone');
    expect(three.plan()).toEqual([]);
    const alone = new World(1, 1);
    alone.do({ type: 'join', node: describeNode('n2') });
    expect(alone.plan()).toEqual([]);
  });

  test('replaces two nodes that are gone once both are decommissioned, in groups with a quorum', () => {
    fc.assert(
      fc.property(fc.integer({ min: 5, max: 9 }), anyChoice, (nodes, choose) => {
        const world = new World(nodes);
        const lost = ['n1', 'n2'];
        for (const id of lost) world.standing.set(id, 'gone');
        world.do({ type: 'decommission', id: 'n1', isLeaving: true });
        expect(world.plan()).toEqual([]);
        world.do({ type: 'decommission', id: 'n2', isLeaving: true });
        world.settle(choose);
        const lostOf = ({ replicas }: (typeof world.state.groups)[number]) =>
          replicas.filter(({ nodeId }) => lost.includes(nodeId)).length;
        expect(new Set(world.state.groups.map(lostOf))).toEqual(new Set([0, 2]));
        for (const { replicas } of world.state.groups) expect(new Set(replicas.map((r) => r.nodeId)).size).toBe(3);
      }),
    );
  });

  test('completes a move when the replaced node returns, unless the new node is gone', () => {
    const world = new World(4);
    world.standing.set('n1', 'gone');
    const [command] = world.plan();
    if (command?.type !== 'add-replica') throw new Error('No replica is added');
    world.do(command);
    const shard = world.state.groups[command.groupIndex]!;
    const surplus = () => surplusOf(shard, world.standingOf, replicaLoads(world.state)).nodeId;
    expect(surplus()).toBe('n1');
    world.standing.delete('n1');
    expect(surplus()).not.toBe(command.nodeId);
    world.standing.set(command.nodeId, 'gone');
    expect(surplus()).toBe(command.nodeId);
  });
});
