// A model of gossip (nori-swim has its own simulation). Every 500 ms each node sends all others the latest heartbeat
// that it knows of each node. A node without a recent heartbeat becomes suspect, then dead. Nodes of different clusters
// never merge, and learn each other's descriptors only from a join or an inspection.
import type { Clock } from 'nori-io';
import type { Process, Wires } from 'nori-testkit';
import { isSameLineage } from '../../../src/domain/cluster/lineage.js';
import { clusterOf, decodeDescriptor } from '../../../src/domain/cluster/node-descriptor.js';
import type { Membership, MembershipPolicy, Peer } from '../../../src/ports/membership.js';

const INTERVAL_MS = 500;
const SUSPECT_MS = 1_500;
const DEAD_MS = 5_000;
const JOIN_MS = 1_000;
/** All gossip shares one lane. */
const GOSSIP = 'gossip';

/** A node's record. The one with the later `sentMs` wins. */
interface Heartbeat {
  readonly nodeId: string;
  readonly address: string;
  readonly sentMs: number;
  readonly hasLeft: boolean;
  readonly descriptor: Uint8Array;
}

interface Gossiper {
  readonly process: Process;
  receive(heartbeats: readonly Heartbeat[]): void;
  /** Reports the sender if it belongs to another cluster, and returns whether it does. */
  meet(sender: Heartbeat): boolean;
  readonly heartbeats: readonly Heartbeat[];
}

const clusters = new WeakMap<Uint8Array, string>();

const clusterIn = (descriptor: Uint8Array): string => {
  if (!clusters.has(descriptor)) clusters.set(descriptor, clusterOf(decodeDescriptor(descriptor)));
  return clusters.get(descriptor)!;
};

/** The gossip endpoints, by address. */
export type GossipEndpoints = Map<string, Gossiper>;

interface GossipOptions {
  readonly nodeId: string;
  readonly address: string;
  readonly descriptor: Uint8Array;
  readonly policy: MembershipPolicy | undefined;
}

export const startGossip = (
  endpoints: GossipEndpoints,
  wires: Wires,
  process: Process,
  clock: Clock,
  { nodeId, address, descriptor: initialDescriptor, policy }: GossipOptions,
): Membership => {
  const known = new Map<string, Heartbeat>();
  const listeners = new Set<() => void>();
  const foreignNodes = new Map<string, Peer>();
  const foreignListeners = new Set<(peer: Peer) => void>();
  let descriptor = initialDescriptor;
  let isOpen = true;
  let shown = '';

  const ownHeartbeat = (hasLeft = false): Heartbeat => ({
    nodeId,
    address,
    sentMs: clock.monotonic(),
    hasLeft,
    descriptor,
  });
  const send = (to: Gossiper, heartbeats: readonly Heartbeat[], onDelivered?: () => void) =>
    wires.send(process.name, to.process.name, GOSSIP, () =>
      to.process.run(() => {
        to.receive(heartbeats);
        onDelivered?.();
      }, GOSSIP),
    );
  const broadcast = (hasLeft = false) => {
    const heartbeats = [ownHeartbeat(hasLeft), ...known.values()];
    for (const { address: peerAddress } of known.values()) {
      const other = endpoints.get(peerAddress);
      if (other !== undefined) send(other, heartbeats);
    }
  };
  const stateOf = ({ sentMs, hasLeft }: Heartbeat): Peer['state'] => {
    const silentMs = clock.monotonic() - sentMs;
    if (hasLeft) return 'left';
    if (silentMs < SUSPECT_MS) return 'alive';
    return silentMs < DEAD_MS ? 'suspect' : 'dead';
  };
  const peers = (): Peer[] =>
    [...known.values()].map((heartbeat) => ({
      nodeId: heartbeat.nodeId,
      address: heartbeat.address,
      state: stateOf(heartbeat),
      descriptor: heartbeat.descriptor,
    }));
  const notifyIfChanged = () => {
    const now = peers()
      .map((peer) => `${peer.nodeId} ${peer.address} ${peer.state} ${Buffer.from(peer.descriptor).toString('latin1')}`)
      .join('\n');
    if (now === shown) return;
    shown = now;
    for (const listener of [...listeners]) listener();
  };
  /** Unlike nori-swim, the model never refuses the join of a second process with a member's ID. */
  const supersedes = (heartbeat: Heartbeat, current: Heartbeat | undefined): boolean => {
    if (current === undefined) return true;
    if (heartbeat.sentMs <= current.sentMs) return false;
    if (heartbeat.address === current.address || policy === undefined) return true;
    if (stateOf(current) === 'dead' || current.hasLeft) return true;
    return policy.isRegisteredAt(heartbeat.nodeId, heartbeat.address) || !policy.isConnected(heartbeat.nodeId);
  };
  const isForeign = (heartbeat: Heartbeat): boolean => {
    const [own, theirs] = [clusterIn(descriptor), clusterIn(heartbeat.descriptor)];
    return own !== '' && theirs !== '' && own !== theirs;
  };
  const self: Gossiper = {
    process,
    meet: (sender) => {
      if (!isOpen || !isForeign(sender)) return false;
      const peer = { ...sender, state: 'alive' } as const;
      foreignNodes.set(sender.address, peer);
      for (const listener of foreignListeners) listener(peer);
      return true;
    },
    receive: (heartbeats) => {
      if (!isOpen || heartbeats.length === 0 || isForeign(heartbeats[0]!)) return;
      for (const heartbeat of heartbeats) {
        if (isForeign(heartbeat)) continue;
        if (heartbeat.nodeId !== nodeId && supersedes(heartbeat, known.get(heartbeat.nodeId)))
          known.set(heartbeat.nodeId, heartbeat);
      }
      notifyIfChanged();
    },
    get heartbeats() {
      return [ownHeartbeat(), ...known.values()];
    },
  };
  const tick = () => {
    if (!isOpen) return;
    broadcast();
    notifyIfChanged();
    clock.setTimer(INTERVAL_MS, tick);
  };
  const exchange = (peerAddress: string, joins = true): Promise<boolean> =>
    new Promise((resolve) => {
      const timer = clock.setTimer(JOIN_MS, () => resolve(false));
      const other = endpoints.get(peerAddress);
      if (other === undefined || other === self) return;
      send(other, joins ? self.heartbeats : [], () =>
        wires.send(other.process.name, process.name, GOSSIP, () =>
          process.run(() => {
            timer.cancel();
            const [sender] = other.heartbeats;
            const isMet = self.meet(sender!);
            if (isMet && isSameLineage(clusterIn(sender!.descriptor), clusterIn(descriptor))) {
              send(other, [], () => other.meet(ownHeartbeat()));
            }
            if (joins) self.receive(other.heartbeats);
            resolve(!isMet);
          }, GOSSIP),
        ),
      );
    });
  const close = async () => {
    isOpen = false;
    if (endpoints.get(address) === self) endpoints.delete(address);
  };
  endpoints.set(address, self);
  tick();
  return {
    address,
    get isReached() {
      return known.size > 0;
    },
    peers,
    announce: (changed) => {
      descriptor = changed;
      broadcast();
    },
    foreignNodes: () => [...foreignNodes.values()],
    onForeignNode: (listener) => void foreignListeners.add(listener),
    inspect: (peerAddress) => void exchange(peerAddress, false),
    join: async (seeds) =>
      (await Promise.all(seeds.filter((seed) => seed !== address).map((seed) => exchange(seed)))).includes(true),
    resolve: async (seeds) => new Set(seeds),
    onChange: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    failed: new Promise(() => {}),
    leave: async () => {
      broadcast(true);
      await close();
    },
    close,
  };
};
