import type { PeerTransport } from 'nori-raft';

/** Returns a transport that drops the Raft frames to and from the peers for which `isExcluded` currently holds. */
export const excludingPeers = (
  transport: Required<PeerTransport>,
  isExcluded: (nodeId: string) => boolean,
): Required<PeerTransport> => ({
  nodeId: transport.nodeId,
  start: (receiver) =>
    transport.start({
      onFrame: (from, lane, frame) => {
        if (!isExcluded(from)) receiver.onFrame(from, lane, frame);
      },
      onUnreachable: (peer) => receiver.onUnreachable(peer),
    }),
  send: (to, lane, frame) => !isExcluded(to) && transport.send(to, lane, frame),
  queuedBytes: (to, lane) => transport.queuedBytes(to, lane),
  reachable: () => [...transport.reachable()].filter((nodeId) => !isExcluded(nodeId)),
  close: () => transport.close(),
});
