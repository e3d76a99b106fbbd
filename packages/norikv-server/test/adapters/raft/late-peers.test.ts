import { expect, test } from 'vitest';
import { LatePeers } from '../../../src/adapters/raft/late-peers.js';

test.each([
  ['works off 14 MB at 250 kB/s', (i) => [14e6 - i * 125e3, i * 125e3], true],
  ['stores nothing of a small debt', () => [100, 5000], true],
  ['keeps up with a heavy load', (i) => [8e6, i * 25e6], false],
  ['is about to catch up', (i) => [14e6 - i * 1.4e6, i * 1.4e6], false],
  ['has just received a burst', (i) => [i < 7 ? 0 : 14e6, 0], false],
  ['is idle', () => [0, 5000], false],
])('a peer that %s', (_name, at, isLate) => {
  const peers = new LatePeers();
  for (let i = 0; i < 10; i++) {
    const [debtBytes, acknowledgedBytes] = at(i);
    peers.sample(new Map([['n2', { debtBytes, acknowledgedBytes }]]));
  }
  expect(peers.has('n2')).toBe(isLate);
  peers.sample(new Map());
  expect(peers.has('n2')).toBe(false);
});
