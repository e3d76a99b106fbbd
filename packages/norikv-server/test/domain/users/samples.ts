// Builders of users and commands for tests.

import type { NodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import type { MetaCommand, NodeDescription } from '../../../src/domain/cluster/meta-command.js';
import type { Grant, StoredToken, UserChange } from '../../../src/domain/users/user.js';

export const read = (prefix: string): Grant => ({ prefix: new TextEncoder().encode(prefix), canWrite: false });
export const write = (prefix: string): Grant => ({ ...read(prefix), canWrite: true });

export const token = (number: number, createdMs = 1_700_000_000_000): StoredToken => ({
  id: number.toString(16).padStart(12, '0'),
  hash: number.toString(16).padStart(64, 'a'),
  createdMs,
});

export const add = (name: string, tokens: readonly StoredToken[] = [], grants: readonly Grant[] = []): UserChange => ({
  kind: 'add',
  name,
  isAdmin: false,
  grants,
  tokens,
});

export const describeNode = (id: string, capabilities: NodeCapabilities): NodeDescription => ({
  id,
  incarnation: `log-${id}`,
  capabilities,
  gossip: '',
  http: '',
  stores: [],
});

/** Bootstraps a cluster whose nodes n1, n2, … have these capabilities. */
export const bootstrapCommands = (...members: readonly NodeCapabilities[]): MetaCommand[] => [
  {
    type: 'form',
    settings: { shardCount: 4, groupCount: 2, replicationFactor: 1, protocolVersion: 1 },
    members: members.map((_, i) => `n${i + 1}`),
  },
  ...members.map((capabilities, i) => ({ type: 'register', node: describeNode(`n${i + 1}`, capabilities) }) as const),
];
