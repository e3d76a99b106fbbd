// The advice to split a cluster's only Raft group.
import { expect, test } from 'vitest';
import { diagnose } from './support.js';

const GIB = 2 ** 30;
const members = (...ids) => ids.map((nodeId) => ({ nodeId, state: 'alive', leaving: false }));
const THREE = members('n1', 'n2', 'n3');
const CHOSEN = { automatic: false, needsForce: true };

const sample = ({ nodes = THREE, freeBytes = 100 * GIB, busyMs = 0, cpuMs = busyMs, responses = 0, ...own }) => {
  const { phase = 'none', automatic = true, ...split } = own;
  return {
    ...{ nodes, groupCount: 1 },
    measures: { diskBytes: 2 * freeBytes, diskFreeBytes: freeBytes, responses: new Map([['OK', responses]]) },
    cpu: { loopBusyMs: busyMs, processMs: cpuMs, machineIdleMs: 0, cores: 1 },
    split: {
      status: { phase, automatic },
      replicaBytes: GIB,
      roomBytes: 2 * GIB,
      leads: true,
      gets: 0,
      needsForce: false,
      ...split,
    },
  };
};
/** The tests give these for ten seconds. */
const TOTALS = ['busyMs', 'cpuMs', 'responses', 'gets'];
const found = (now) =>
  diagnose(14, (second) =>
    sample({
      ...now,
      ...Object.fromEntries(TOTALS.flatMap((name) => (now[name] ? [[name, (now[name] * second) / 10]] : []))),
    }),
  ).map(({ code, isCritical, message, advice }) => `${isCritical ? 'critical ' : ''}${code}: ${message} ${advice}`);

test.each([
  [{ nodes: members('n1', 'n2', 'n3', 'n4') }, 'has 4 members, but only 3'],
  [{ replicaBytes: 10.1 * GIB }, 'more than 10 GiB'],
  [{ freeBytes: 2.9 * GIB }, 'will soon lack room'],
  [{ freeBytes: 1.9 * GIB }, 'lacks room .* Make 2.0 GiB free'],
])('names the command and its cost, unless the operator has decided (%#)', (now, text) => {
  expect(found(now)).toEqual([expect.stringMatching(`^SPLIT_ADVISED: .*${text}.*run norikv split\\. It needs disk`)]);
  expect(found({ ...now, ...CHOSEN })).toEqual([]);
  expect(found({ ...now, phase: 'cancelled', automatic: false })).toEqual([]);
});

test('advises no split to five members whose cluster map still has the former factor', () => {
  expect(found({ nodes: members('n1', 'n2', 'n3', 'n4', 'n5') })).toEqual([]);
});

test('is silent within the limits, and for a fourth member that replaces another', () => {
  expect(found({ replicaBytes: 10 * GIB, freeBytes: 3 * GIB })).toEqual([]);
  for (const other of [{ leaving: true }, { state: 'dead' }]) {
    expect(found({ nodes: [...THREE, { ...members('n4')[0], ...other }] })).toEqual([]);
  }
});

test('reports a leader that is saturated by gets, and nobody else', () => {
  const busy = { busyMs: 9500, responses: 100_000, gets: 90_000 };
  expect(found(busy)).toEqual([expect.stringMatching(/saturated by gets.* run norikv split\./)]);
  expect(found({ ...busy, ...CHOSEN })).toEqual([expect.stringContaining('norikv split --force')]);
  for (const other of [
    { busyMs: 8000 },
    { gets: 40_000 },
    { leads: false },
    { responses: 1000, gets: 900 },
    { cpuMs: 2000 },
  ]) {
    expect(found({ ...busy, ...other })).toEqual([]);
  }
});

test('reports idle workers once, with the command', () => {
  expect(found({ nodes: members('n1', 'n1~1') })).toEqual([expect.stringMatching(/^WORKERS_IDLE: .*norikv split\./)]);
  const nodes = [...THREE, ...members('n1~1')];
  expect(found({ nodes })).toEqual([expect.stringMatching(/^SPLIT_ADVISED/)]);
  expect(found({ nodes, ...CHOSEN })).toEqual([expect.stringMatching(/^WORKERS_IDLE: .*norikv split --force/)]);
});
