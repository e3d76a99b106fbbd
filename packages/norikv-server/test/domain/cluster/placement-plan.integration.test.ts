// Clusters of any size lose or gain nodes, and end with every group fully replicated and evenly placed.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import type { MetaCommand, NodeDescription } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import {
  type NodeAvailability,
  planChanges,
  replicaLoads,
  surplusReplicas,
} from '../../../src/domain/cluster/placement-plan.js';

const SHARDS = 64;
const UNDER_WAY_MAX = 5;
const ROUNDS_MAX = 1000;

const names = (count: number, from = 1): string[] => Array.from({ length: count }, (_, i) => `n${from + i}`);
const describeNode = (id: string): NodeDescription => ({
  ...{ id, incarnation: `log of ${id}`, capabilities: decodeCapabilities('1'), gossip: '', http: '', stores: [] },
});

class Simulation {
  readonly state = new MetaState();
  readonly availability = new Map<string, NodeAvailability>();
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

  readonly availabilityOf = (id: string): NodeAvailability => this.availability.get(id) ?? 'up';

  plan(): MetaCommand[] {
    return planChanges(this.state, this.availabilityOf, UNDER_WAY_MAX);
  }

  /**
   * Plans changes and completes some of the moves in progress, until nothing is left to do.
   * @param availabilityOf the view of the groups' leaders
   */
  settle(choose: (count: number) => number, availabilityOf = this.availabilityOf): void {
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
      const { replicaId } = surplusReplicas(this.state, availabilityOf).get(shard)!;
      this.do({ type: 'remove-replica', groupIndex: shard, replicaId });
    }
    throw new Error('It never ends');
  }

  /** The spread of replica counts and of preferred leader counts across the nodes. */
  unevenness(): readonly [number, number] {
    const ids = [...this.state.nodes.keys()].filter((id) => this.availabilityOf(id) === 'up');
    const loads = replicaLoads(this.state);
    const leads = ids.map((id) => this.state.groups.filter(({ replicas }) => replicas[0]!.nodeId === id).length);
    const spread = (counts: number[]) => Math.max(...counts) - Math.min(...counts);
    return [spread(ids.map((id) => loads.get(id)!)), spread(leads)];
  }
}

const expectEven = (sim: Simulation): void => {
  const [replicas, leads] = sim.unevenness();
  expect(replicas).toBeLessThanOrEqual(1);
  expect(leads).toBeLessThanOrEqual(1);
};

const anyChoice = fc
  .iterator(fc.nat(), { minLength: Number.POSITIVE_INFINITY })
  .map((stream) => (count: number) => stream.next().value % count);

describe('the placement plan', () => {
  test('leaves a balanced cluster unchanged', () => {
    for (let nodes = 1; nodes <= 9; nodes++) expect(new Simulation(nodes, Math.min(3, nodes)).plan()).toEqual([]);
  });

  test('re-replicates the groups of a node that is gone, and balances the leaders', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 4, max: 9 }), fc.nat(), anyChoice, (nodes, which, choose) => {
        const sim = new Simulation(nodes);
        const lost = `n${(which % nodes) + 1}`;
        const had = replicaLoads(sim.state).get(lost)!;
        sim.availability.set(lost, 'gone');
        sim.settle(choose);
        expect(replicaLoads(sim.state).get(lost)).toBe(0);
        // A group that the emptiest nodes already host goes to another node, which needs a further move later.
        expect(sim.added).toBeGreaterThanOrEqual(had);
        expect(sim.added).toBeLessThanOrEqual(had + nodes);
        for (const { replicas } of sim.state.groups) expect(new Set(replicas.map((r) => r.nodeId)).size).toBe(3);
        expectEven(sim);
        // A node that has been replaced does not block the replacement of the next one.
        sim.availability.set(names(nodes).find((id) => id !== lost)!, 'gone');
        if (nodes > 4) expect(sim.plan()).not.toEqual([]);
      }),
    );
  });

  test("replaces a node that is gone even if the groups' leaders see it as only down", () => {
    for (let nodes = 4; nodes <= 9; nodes++) {
      const sim = new Simulation(nodes);
      const had = replicaLoads(sim.state).get('n1')!;
      sim.availability.set('n1', 'gone');
      sim.settle(
        () => 0,
        (id) => (id === 'n1' ? 'down' : 'up'),
      );
      expect(replicaLoads(sim.state).get('n1')).toBe(0);
      expect(sim.added).toBeLessThanOrEqual(had + nodes);
    }
  });

  test('gives new nodes their share with few extra moves', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 3, max: 7 }), fc.integer({ min: 1, max: 3 }), anyChoice, (nodes, more, choose) => {
        const sim = new Simulation(nodes);
        for (const id of names(more, nodes + 1)) sim.do({ type: 'join', node: describeNode(id) });
        sim.settle(choose);
        expectEven(sim);
        // In one of several ten thousand runs the extra moves exceed the number of nodes.
        expect(sim.added).toBeLessThanOrEqual(Math.ceil((3 * SHARDS) / (nodes + more)) * more + 2 * nodes);
      }),
    );
  });

  test('drains a decommissioned node and then removes it', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 4, max: 9 }), fc.nat(), anyChoice, (nodes, which, choose) => {
        const sim = new Simulation(nodes);
        const id = `n${(which % nodes) + 1}`;
        sim.do({ type: 'decommission', id, isLeaving: true });
        sim.availability.set(id, 'leaving');
        sim.settle(choose);
        expect(sim.state.nodes.has(id)).toBe(false);
        for (const { replicas } of sim.state.groups) expect(new Set(replicas.map((r) => r.nodeId)).size).toBe(3);
        expectEven(sim);
      }),
    );
  });

  test('moves unreplicated groups only off a decommissioned node', () => {
    const sim = new Simulation(1, 1);
    sim.do({ type: 'join', node: describeNode('n2') });
    expect(sim.plan()).toEqual([]);
    sim.do({ type: 'decommission', id: 'n1', isLeaving: true });
    sim.availability.set('n1', 'leaving');
    sim.settle(() => 0);
    const isMoved = ({ replicas }: (typeof sim.state.groups)[number]) =>
      replicas.length === 1 && replicas[0]!.nodeId === 'n2';
    expect(sim.state.groups.every(isMoved)).toBe(true);
  });

  test('raises the replication factor to three as soon as a smaller cluster has three nodes', () => {
    for (const founders of [1, 2]) {
      const sim = new Simulation(founders, founders);
      for (const id of names(3 - founders, founders + 1)) sim.do({ type: 'join', node: describeNode(id) });
      sim.availability.set('n3', 'down');
      expect(sim.plan()).toEqual([]);
      sim.availability.delete('n3');
      sim.settle(() => 0);
      for (const { replicas } of sim.state.groups) expect(new Set(replicas.map((r) => r.nodeId)).size).toBe(3);
      expectEven(sim);
    }
  });

  test('waits while a node may return, two nodes are down, or too few are left (rule 11)', () => {
    const away = new Simulation(5);
    away.availability.set('n1', 'down');
    expect(away.plan()).toEqual([]);
    away.availability.set('n1', 'gone');
    expect(away.plan()).toHaveLength(UNDER_WAY_MAX);
    away.availability.set('n2', 'down');
    expect(away.plan()).toEqual([]);
    const three = new Simulation(3);
    three.availability.set('n3', 'gone');
    expect(three.plan()).toEqual([]);
    const alone = new Simulation(1, 1);
    alone.do({ type: 'join', node: describeNode('n2') });
    expect(alone.plan()).toEqual([]);
  });

  test('replaces two nodes that are gone once both are decommissioned, in groups with a quorum', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 5, max: 9 }), anyChoice, (nodes, choose) => {
        const sim = new Simulation(nodes);
        const lost = ['n1', 'n2'];
        for (const id of lost) sim.availability.set(id, 'gone');
        sim.do({ type: 'decommission', id: 'n1', isLeaving: true });
        expect(sim.plan()).toEqual([]);
        sim.do({ type: 'decommission', id: 'n2', isLeaving: true });
        sim.settle(choose);
        const lostOf = ({ replicas }: (typeof sim.state.groups)[number]) =>
          replicas.filter(({ nodeId }) => lost.includes(nodeId)).length;
        expect(new Set(sim.state.groups.map(lostOf))).toEqual(new Set([0, 2]));
        for (const { replicas } of sim.state.groups) expect(new Set(replicas.map((r) => r.nodeId)).size).toBe(3);
      }),
    );
  });

  test('completes a move when the replaced node returns, unless the new node is gone', () => {
    const sim = new Simulation(4);
    sim.availability.set('n1', 'gone');
    const [command] = sim.plan();
    if (command?.type !== 'add-replica') throw new Error('No replica is added');
    sim.do(command);
    const surplus = () => surplusReplicas(sim.state, sim.availabilityOf).get(command.groupIndex)!.nodeId;
    expect(surplus()).toBe('n1');
    sim.availability.delete('n1');
    expect(surplus()).not.toBe(command.nodeId);
    sim.availability.set(command.nodeId, 'gone');
    expect(surplus()).toBe(command.nodeId);
  });
});
