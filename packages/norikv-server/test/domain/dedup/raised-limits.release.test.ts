// The replicated limits of a cluster's only group, before and after an entry of format 7.
import { expect, test } from 'vitest';
import { ONLY_GROUP } from '../../../src/domain/cluster/split-state.js';
import { MULTI_SHARD_LIMITS, RAISED_LIMITS } from '../../../src/domain/dedup/dedup-limits.js';
import { DedupTable } from '../../../src/domain/dedup/dedup-table.js';
import { GENERATION_CLIENTS_MAX, GENERATION_MS } from '../../../src/domain/dedup/evicted-clients.js';
import { putOf, txnOf } from '../../core/txns.js';
import { apply, identityOf, largeRead, onlyGroup, put, restarted, START_MS, split } from './machines.js';

const range = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

test.each([
  { what: 'clients', commandOf: (i) => put(identityOf(i)), count: 30_000 },
  { what: 'results of one client', commandOf: (i) => put(identityOf(1, i)), count: 130_000 },
  { what: 'large results', commandOf: (i) => largeRead(identityOf(1, i)), count: 24 * 34 },
])('raised limits keep more $what, across a restart and a split', ({ commandOf, count }) => {
  const commands = range(count).map(commandOf);
  const keptBy = (machine) => commands.filter(({ identity }) => machine.outcomeOf(identity) !== undefined).length;
  const [ordinary, raised] = [onlyGroup(), restarted(onlyGroup(true))];
  for (const machine of [ordinary, raised]) apply(machine, commands);
  expect(keptBy(ordinary)).toBeLessThan(count);
  expect([keptBy(restarted(raised)), keptBy(split(raised)[1])]).toEqual([count, count]);
});

test('a raised table is bounded too, and replicas evict alike after a restart', () => {
  const machines = [onlyGroup(true), onlyGroup(true)];
  const commands = range(900).map((i) => largeRead(identityOf(i % 3, i)));
  for (const machine of machines) apply(machine, commands.slice(0, 5));
  machines[1] = restarted(machines[1]);
  const [one, two] = machines.map((machine) => {
    apply(machine, commands.slice(5));
    return commands.map(({ identity }) => machine.outcomeOf(identity) !== undefined);
  });
  expect(one).toEqual(two);
  expect(one.filter(Boolean).length).toBeLessThan(24 * 35);
});

test.each([
  [MULTI_SHARD_LIMITS, 'new'],
  [RAISED_LIMITS, 'unknown'],
])('raised limits remember more evicted clients (%#)', (limits, admission) => {
  const table = new DedupTable({ ...limits, totalSizeMax: 1, slack: 0 });
  const outcome = { status: 'done', term: 1, index: 1, existed: [true], failedOperation: 0 };
  for (const i of range(3 * GENERATION_CLIENTS_MAX + 10)) {
    table.record(identityOf(i), { ...outcome, timeMs: START_MS + GENERATION_MS / 2 });
  }
  expect(table.admit(identityOf(2), START_MS + GENERATION_MS / 2)).toBe(admission);
});

test.each([
  [false, 4],
  [true, 96],
])('the prepared parts of a group (raised: %s) take up to %i MiB', (isRaised, count) => {
  const machine = onlyGroup(isRaised);
  const value = new Uint8Array(2 ** 20 - 1024);
  const prepare = (counter: number) => ({
    ...{ identity: undefined, operations: [], txn: txnOf({ writes: [{ ...putOf(`${counter}`, ''), value }] }) },
    step: { kind: 'prepare', attempt: { home: ONLY_GROUP, term: 3, counter } },
  });
  apply(machine, range(2).map(prepare), START_MS, 5);
  expect(machine.needsRaisedLimits).toBe(!isRaised);
  const rest = range(count + 1).slice(2);
  expect(apply(machine, rest.map(prepare), START_MS, 5).indexOf('full')).toBe(count - 2);
});

test('a group asks for raised limits when its table is half full', () => {
  const machine = onlyGroup();
  let clients = 0;
  while (!machine.needsRaisedLimits) apply(machine, [put(identityOf(++clients))]);
  expect(clients).toBe(10_811);
  apply(machine, [], START_MS, 7);
  expect([machine.needsRaisedLimits, machine.hasRaisedLimits]).toEqual([false, true]);
  expect(split(machine).map(({ hasRaisedLimits }) => hasRaisedLimits)).toEqual([false, false]);
});
