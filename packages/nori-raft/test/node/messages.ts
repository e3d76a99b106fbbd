// One of each later message. The golden set `deploys` has their bytes, so only append.
import { NO_MEMBERS } from '../../src/node/members.js';
import { NO_PROGRESS } from '../../src/node/messages.js';

export const LATER_MESSAGES = [
  {
    kind: 'announcement',
    address: 'n1:1',
    peers: ['n1'],
    clusterId: '',
    table: NO_MEMBERS,
    progress: NO_PROGRESS,
    machine: {
      applyVersion: 2,
      snapshotVersion: 1,
      commands: 9,
      digest: [1, 5, 77],
      wanted: [['n2', 8]],
      states: [[5, 9, 1, 88]],
      disputed: [[3, 77]],
    },
    initial: {
      origin: 'values',
      checksum: 1,
      size: 2,
      source: 'n1',
    },
  },
  {
    kind: 'batch',
    replicaId: 1,
    session: 7,
    replaces: 0,
    sequence: 1,
    after: 0,
    items: [{ type: 'leave', replicaId: 0, check: [1, 2], restartsDigest: true }],
  },
  { kind: 'outcomes', from: 8, outcomes: Uint8Array.of(1, 0, 32, 0) },
  { kind: 'transfer', term: 3, replicaId: 2 },
  {
    kind: 'announcement',
    address: 'n2:1',
    peers: ['n2'],
    clusterId: '',
    table: NO_MEMBERS,
    progress: NO_PROGRESS,
    machine: {
      applyVersion: 0,
      snapshotVersion: 0,
      commands: 9,
      digest: [1, 5, 77],
      wanted: [],
      states: [],
      disputed: [],
      overwrites: [[7, 3]],
    },
  },
];
