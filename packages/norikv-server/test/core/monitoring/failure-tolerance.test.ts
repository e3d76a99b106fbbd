import { expect, test } from 'vitest';
import { failureTolerance } from '../../../src/core/monitoring/failure-tolerance.js';

const voters = [1, 2, 3, 4, 5];
const descriptor = { replicas: voters.map((id) => ({ replicaId: id, nodeId: `n${id}` })), initialReplicas: voters };
const state = { nodes: new Map(), groups: [descriptor], descriptorOf: () => descriptor };

test.each([
  { behindMib: {}, lagging: [3], expected: 2 },
  { behindMib: { n3: 40 }, lagging: [3], expected: 1 },
  { behindMib: { n3: 40 }, lagging: [], expected: 2 },
  { behindMib: { n3: 40, n4: 40, n5: 40 }, lagging: [3, 4, 5], expected: 0 },
])('a voter does not count while it is far behind in that group: %o', ({ behindMib, lagging, expected }) => {
  const control = { leads: true, config: { voters }, isCaughtUp: (id) => !lagging.includes(id) };
  const lags = Object.entries(behindMib).map(([nodeId, mib]) => ({ nodeId, bytes: mib * 2 ** 20 }));
  const controlOf = (group) => (group === 1 ? control : undefined);
  expect(failureTolerance({ state, nodeId: 'n1', controlOf, lags, isAlive: () => true })).toBe(expected);
});
