import { expect, test } from 'vitest';
import { failureTolerance, pendingGroups } from '../../../src/core/monitoring/failure-tolerance.js';

const voters = [1, 2, 3, 4, 5];
const descriptor = { replicas: voters.map((id) => ({ replicaId: id, nodeId: `n${id}` })), initialReplicas: voters };
const state = { nodes: new Map(), groups: [descriptor], descriptorOf: () => descriptor };

const FAR = { bytes: 40 * 2 ** 20 };

test.each([
  { behind: { n3: { bytes: 2 ** 20 } }, expected: 2 },
  { behind: { n3: FAR }, expected: 1 },
  { behind: { n3: { bytes: 2 ** 20, isLate: true } }, expected: 1 },
  { behind: { n3: FAR, n4: FAR, n5: FAR }, expected: 0 },
])('a voter does not count while it is far behind, in bytes or in time: %o', ({ behind, expected }) => {
  const lags = Object.entries(behind).map(([nodeId, lag]) => ({ nodeId, ...lag }));
  const controlOf = (group) => (group === 1 ? { leads: true, config: { voters } } : undefined);
  expect(failureTolerance({ state, nodeId: 'n1', controlOf, lags, isAlive: () => true })).toBe(expected);
});

test('a group is pending while it has more replicas than the factor, although all vote', () => {
  const pendingAt = (replicationFactor) =>
    pendingGroups({
      state: { ...state, settings: { replicationFactor }, groupIds: () => [1] },
      nodeId: 'n1',
      controlOf() {},
    });
  expect([5, 3].map(pendingAt)).toEqual([[], [1]]);
});
