// Membership of the world's nodes: each tells the others every half second whom it has heard of, and when. What nobody has heard of for seconds is
// suspect, then dead. (nori-swim has a simulation of its own.)
import type { Clock } from 'nori-io';
import type { Membership, Peer } from '../../src/ports/membership.js';
import type { Process } from './virtual-net.js';
import type { Wires } from './wires.js';

const INTERVAL_MS = 500;
const SUSPECT_MS = 1_500;
const DEAD_MS = 5_000;
const JOIN_MS = 1_000;
/** All of it comes over one socket. */
const GOSSIP = 'gossip';

/** What is said of a node. The later word counts. */
interface Word {
  readonly nodeId: string;
  readonly address: string;
  readonly saidMs: number;
  readonly hasLeft: boolean;
  readonly card: Uint8Array;
}

interface Gossiper {
  readonly process: Process;
  hear(words: readonly Word[]): void;
  readonly words: readonly Word[];
}

/** Where nodes gossip. */
export type GossipPlaces = Map<string, Gossiper>;

export const startGossip = (
  places: GossipPlaces,
  wires: Wires,
  process: Process,
  clock: Clock,
  {
    nodeId,
    address,
    card: firstCard,
  }: { readonly nodeId: string; readonly address: string; readonly card: Uint8Array },
): Membership => {
  const known = new Map<string, Word>();
  const listeners = new Set<() => void>();
  let card = firstCard;
  let isOpen = true;
  let shown = '';

  const say = (hasLeft = false): Word => ({ nodeId, address, saidMs: clock.monotonic(), hasLeft, card });
  const send = (to: Gossiper, words: readonly Word[], heard?: () => void) =>
    wires.send(process.name, to.process.name, GOSSIP, () =>
      to.process.run(() => {
        to.hear(words);
        heard?.();
      }, GOSSIP),
    );
  const tellAll = (hasLeft = false) => {
    const words = [say(hasLeft), ...known.values()];
    for (const { address: there } of known.values()) {
      const other = places.get(there);
      if (other !== undefined) send(other, words);
    }
  };
  const stateOf = ({ saidMs, hasLeft }: Word): Peer['state'] => {
    const silentMs = clock.monotonic() - saidMs;
    if (hasLeft) return 'left';
    if (silentMs < SUSPECT_MS) return 'alive';
    return silentMs < DEAD_MS ? 'suspect' : 'dead';
  };
  const peers = (): Peer[] =>
    [...known.values()].map((word) => ({
      nodeId: word.nodeId,
      address: word.address,
      state: stateOf(word),
      card: word.card,
    }));
  const look = () => {
    const now = peers()
      .map((peer) => `${peer.nodeId} ${peer.address} ${peer.state} ${Buffer.from(peer.card).toString('latin1')}`)
      .join('\n');
    if (now === shown) return;
    shown = now;
    for (const listener of [...listeners]) listener();
  };
  const self: Gossiper = {
    process,
    hear: (words) => {
      if (!isOpen) return;
      for (const word of words) {
        if (word.nodeId !== nodeId && word.saidMs > (known.get(word.nodeId)?.saidMs ?? -1))
          known.set(word.nodeId, word);
      }
      look();
    },
    get words() {
      return [say(), ...known.values()];
    },
  };
  const tick = () => {
    if (!isOpen) return;
    tellAll();
    look();
    clock.setTimer(INTERVAL_MS, tick);
  };
  const ask = (there: string): Promise<boolean> =>
    new Promise((resolve) => {
      const timer = clock.setTimer(JOIN_MS, () => resolve(false));
      const other = places.get(there);
      if (other === undefined || other === self) return;
      send(other, self.words, () =>
        wires.send(other.process.name, process.name, GOSSIP, () =>
          process.run(() => {
            timer.cancel();
            self.hear(other.words);
            resolve(true);
          }, GOSSIP),
        ),
      );
    });
  const close = async () => {
    isOpen = false;
    if (places.get(address) === self) places.delete(address);
  };
  places.set(address, self);
  tick();
  return {
    address,
    peers,
    announce: (changed) => {
      card = changed;
      tellAll();
    },
    join: async (seeds) => (await Promise.all(seeds.filter((seed) => seed !== address).map(ask))).includes(true),
    resolve: async (seeds) => new Set(seeds),
    onChange: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    failed: new Promise(() => {}),
    leave: async () => {
      tellAll(true);
      await close();
    },
    close,
  };
};
