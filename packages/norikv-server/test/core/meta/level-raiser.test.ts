// Feature level 6: the command that raises it, its formats, and the gate that proposes it.
import { readFileSync } from 'node:fs';
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { LevelRaiser } from '../../../src/core/meta/level-raiser.js';
import { decodeMetaCommand, encodeMetaCommand, type MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { hexToBytes, toHex } from '../../../src/domain/codec/hex.js';
import { describeNode } from '../../domain/cluster/zoned-cluster.js';

const MEMBERS = ['n1', 'n2', 'n3'];
const RAISE = { type: 'raise-level', level: 6 } as const;

const clusterAt = (...levels: number[]): MetaState => {
  const state = new MetaState();
  const settings = { shardCount: 4, groupCount: 2, replicationFactor: 3, protocolVersion: 1 };
  state.apply({ type: 'form', settings, members: MEMBERS }, 1);
  for (const [i, id] of MEMBERS.entries()) state.apply({ type: 'register', node: describeNode(id, levels[i]) }, i + 2);
  return state;
};

test('the level rises only by the command, once all members support it, and then keeps older nodes out', () => {
  expect(clusterAt(6, 5, 6).apply(RAISE, 9)).toMatchObject({ code: 'TOO_OLD' });
  const state = clusterAt(6, 6, 6);
  expect(state.level).toBe(3);
  expect(state.apply(RAISE, 9)).toEqual({ ok: true });
  expect(state.apply(RAISE, 10)).toEqual({ ok: true });
  expect([state.level, state.epoch]).toEqual([6, 9]);
  expect(state.apply({ type: 'join', node: describeNode('n4', 5) }, 11)).toMatchObject({ code: 'TOO_OLD' });
  const node = { ...describeNode('n3', 5), incarnation: 'blank-7f' };
  expect(state.apply({ type: 'replace-node', node, formerNumber: 3 }, 12)).toMatchObject({ code: 'TOO_OLD' });
});

test('reads and writes the golden entry and state of level 6', () => {
  const state = clusterAt(6, 6, 6);
  state.apply({ type: 'set-zone', id: 'n2', zone: 'b' }, 8);
  state.apply(RAISE, 9);
  const file = new URL('../../domain/cluster/golden/level-6.hex', import.meta.url);
  const golden = readFileSync(file, 'utf8').trim().split(/\s+/);
  expect([encodeMetaCommand(RAISE), state.encode()].map(toHex)).toEqual(golden);
  expect(decodeMetaCommand(hexToBytes(golden[0]!))).toEqual(RAISE);
  const decoded = MetaState.decode(hexToBytes(golden[1]!));
  for (const each of [decoded, MetaState.decode(decoded.encodeWithoutUsers())]) {
    expect([each.level, each.zoneOf('n2')]).toEqual([6, 'b']);
  }
});

/** A gate whose local replica applies a command only when the test says so. */
const gateOn = (...levels: number[]) => {
  const [leader, local] = [clusterAt(...levels), clusterAt(...levels)];
  const listeners = new Set<() => void>();
  const proposed: MetaCommand[] = [];
  const clock = new VirtualClock();
  const onChange = (listener: () => void) => {
    listeners.add(listener);
    return () => void listeners.delete(listener);
  };
  const propose = async (command: MetaCommand) => ({
    result: leader.apply(command, 8 + proposed.push(command)),
    state: leader,
  });
  const catchUp = () => {
    local.apply({ ...RAISE, level: leader.level }, 9);
    for (const listener of listeners) listener();
  };
  const self = () => local.nodes.get('n1')!;
  const gate = new LevelRaiser({ clock, self, meta: { state: local, onChange }, client: { propose } });
  return { gate, clock, proposed, listeners, catchUp, leader };
};

test('concurrent requests share one proposal, and wait until this node has applied it', async () => {
  const { gate, clock, proposed, listeners, catchUp } = gateOn(6, 6, 6);
  const first = [gate.requireTransactions(), gate.requireTransactions()].map((each) => each!.catch((error) => error));
  await clock.advanceAsync(10_000);
  expect(await Promise.all(first)).toMatchObject([{ code: 'UNAVAILABLE' }, { code: 'UNAVAILABLE' }]);
  expect(proposed).toEqual([RAISE]);
  const second = gate.requireTransactions();
  await clock.advanceAsync(100);
  catchUp();
  await second;
  expect([gate.requireTransactions(), listeners.size]).toEqual([undefined, 0]);
});

test.each([
  { members: [11, 11, 11], before: 6, after: 11 },
  { members: [11, 10, 11], before: 6, after: 10 },
  { members: [11, 11, 11], before: 10, after: 10 },
])('keys in several shards take members at $members from level $before to $after', async (row) => {
  const { gate, clock, catchUp, leader } = gateOn(...row.members);
  // This node has not applied that yet.
  leader.apply({ ...RAISE, level: row.before }, 8);
  const allowed = gate.requireCrossShard();
  await clock.advanceAsync(100);
  catchUp();
  await allowed;
  expect([leader.level, gate.requireCrossShard()]).toEqual([row.after, undefined]);
});

test('an older member makes the features unimplemented', async () => {
  const { gate } = gateOn(6, 3, 6);
  await expect(gate.requireTransactions()).rejects.toMatchObject({ code: 'UNIMPLEMENTED' });
  await expect(gate.allowReadOnlyTransactions()).rejects.toMatchObject({ code: 'UNIMPLEMENTED' });
});
