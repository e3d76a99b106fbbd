// The transport of a single-node cluster. It sends nothing.
import type { PeerTransport } from 'nori-raft';

export const noPeers = (nodeId: string): PeerTransport => ({
  nodeId,
  start: async () => {},
  send: () => false,
  queuedBytes: () => 0,
  close: async () => {},
});
