import { expect, test } from 'vitest';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { logPresence } from '../../../src/core/cluster/presence-log.js';
import type { NodeDescriptor } from '../../../src/domain/cluster/node-descriptor.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { Membership, Peer } from '../../../src/ports/membership.js';

test('logs each change in the liveness of a node once', () => {
  let peers: readonly Peer[] = [];
  let changed = () => {};
  const membership = {
    peers: () => peers,
    onChange: (listener: () => void) => {
      changed = listener;
      return () => {};
    },
  } as unknown as Membership;
  const directory = new ClusterDirectory({ nodeId: 'n1', descriptor: {} as NodeDescriptor, membership });
  const lines: string[] = [];
  const about = new Set<string>();
  const note = (level: string) => (facts: object, message: string) => {
    lines.push(`${level} ${message}`);
    about.add(JSON.stringify(facts));
  };
  logPresence(directory, { ...silentLogger, info: note('info'), warn: note('warn') });
  for (const state of ['alive', 'suspect', 'alive', 'suspect', 'dead', 'dead', 'alive', 'left'] as const) {
    peers = [{ nodeId: 'n2', address: '10.0.0.2:7449', state, descriptor: new Uint8Array(0) }];
    changed();
  }
  const last = peers;
  for (peers of [[], last]) changed();
  expect(lines).toEqual([
    'info Node n2 is up',
    'warn Node n2 is down: it stopped responding to gossip probes',
    'info Node n2 is up',
    'info Node n2 was stopped',
    // Logged again, because gossip dropped the record in between.
    'info Node n2 was stopped',
  ]);
  // The field is `peer`, because `node` names the node that writes the log.
  expect([...about]).toEqual([JSON.stringify({ peer: 'n2', gossip: '10.0.0.2:7449' })]);
});
