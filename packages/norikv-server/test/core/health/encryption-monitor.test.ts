import { noopMeter } from 'nori-observe';
import { expect, test } from 'vitest';
import { EncryptionMonitor, NOT_ENCRYPTED } from '../../../src/core/health/encryption-monitor.js';
import { describeOldKey, mergeOldKeys } from '../../../src/core/health/old-keys.js';
import { codeOf } from '../../../src/core/health/state/problem-kinds.js';

const usage = (isNeeded, bytes = 0) => [
  { keyId: 'new', bytes: 9, isNeeded: true },
  { keyId: 'old', bytes, isNeeded },
];

/** Node n1 and a worker of n2, which have both finished a rotation. */
const rotated = () => {
  const world = {
    own: usage(false),
    members: ['n1', 'n2~1'].map((nodeId) => ({ nodeId, state: 'alive' })),
    reachable: ['n2~1'],
    report: { encryption: { currentKeyId: 'new', keys: usage(false), oldKeys: [] } },
  };
  const monitor = new EncryptionMonitor({
    nodeId: 'n1',
    meter: noopMeter,
    currentKeyId: 'new',
    usage: () => world.own,
    members: () => world.members,
    facts: () => new Map(world.reachable.map((id) => [id, world.report])),
  });
  const verdict = (silent) => mergeOldKeys(monitor.status().oldKeys, silent).map(describeOldKey).join();
  const poll = () => monitor.sample().map(codeOf);
  expect(poll()).toEqual([]);
  expect(verdict()).toMatch(/^No live data directory needs encryption key old. Copies.* backups may/);
  return { world, verdict, poll };
};

test.each([
  ['has disconnected', (world) => world.reachable.pop(), 'n2'],
  ['is suspect', (world) => Object.assign(world.members[1], { state: 'suspect' }), 'n2'],
  ['has just joined', (world) => world.members.push({ nodeId: 'n3', state: 'alive' }), 'n3'],
  ['does not know its cluster', (world) => world.members.splice(0), 'n1'],
])('an old key is kept while a member %s', (_, change, nodeId) => {
  const { world, verdict } = rotated();
  change(world);
  expect(verdict()).toBe(`Keep encryption key old: there is no current report from ${nodeId}.`);
});

test('an old key is kept beside an older release, but not beside a node without keys', () => {
  const { world, verdict } = rotated();
  world.report = {};
  expect(verdict()).toMatch(/^Keep.*from n2/);
  world.report = { encryption: NOT_ENCRYPTED };
  expect(verdict()).toMatch(/^No live/);
  expect(verdict(['n2'])).toMatch(/^Keep.*from n2/);
});

test('an old key is kept while a directory needs it, even without a file', () => {
  const { world, verdict, poll } = rotated();
  world.report.encryption.keys = usage(true);
  world.own = [...usage(true, 5), { keyId: 'plaintext', bytes: 1, isNeeded: true }];
  expect(poll()).toEqual(['OLD_KEY_IN_USE', 'PLAINTEXT_REMAINS']);
  expect(verdict()).toBe('Keep encryption key old: it is in use on n1, n2.');
});
