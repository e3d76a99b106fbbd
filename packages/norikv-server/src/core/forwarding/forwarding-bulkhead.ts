// Bounds the requests that a node has accepted for forwarding, so that a stuck group or node cannot take all the room.
//
// A request is admitted while the usage of its group plus that of its target node is below what is still free. One
// group therefore gets at most a third of the budget and one node at most half, and each leaves room for the next.
// A cluster's only group can block no other, and gets the whole budget.
import { mustAscend } from 'nori-observe/invariants';
import type { GroupId } from '../../domain/cluster/groups.js';

const REQUESTS_MAX = 3 * 16_384;
const BYTES_MAX = 3 * 64 * 1024 * 1024;

interface Usage {
  requests: number;
  bytes: number;
}

/** The part of the budget that one request holds. */
export interface Reservation {
  /** Charges the request to another node. Undefined: its group has no known leader. */
  moveTo(nodeId: string | undefined): void;
  release(): void;
}

const usageOf = <Key>(all: Map<Key, Usage>, key: Key): Usage => {
  let usage = all.get(key);
  if (usage === undefined) {
    usage = { requests: 0, bytes: 0 };
    all.set(key, usage);
  }
  return usage;
};

const charge = (usage: Usage, requests: 1 | -1, bytes: number): void => {
  usage.requests += requests;
  usage.bytes += requests * bytes;
  globalThis.NORI_CHECKS && mustAscend('0 <= forwarded bytes', 0, usage.bytes);
};

export class ForwardingBulkhead {
  readonly #total: Usage = { requests: 0, bytes: 0 };
  readonly #groups = new Map<GroupId, Usage>();
  readonly #nodes = new Map<string | undefined, Usage>();
  readonly #hasOneGroup: boolean;

  constructor(hasOneGroup: boolean = false) {
    this.#hasOneGroup = hasOneGroup;
  }

  /** Returns undefined if there is no room for the request. */
  reserve(group: GroupId, nodeId: string | undefined, bytes: number): Reservation | undefined {
    const total = this.#total;
    const ofGroup = usageOf(this.#groups, group);
    let ofNode = usageOf(this.#nodes, nodeId);
    const weight = this.#hasOneGroup ? 0 : 1;
    if (weight * (ofGroup.requests + ofNode.requests) >= REQUESTS_MAX - total.requests) return undefined;
    if (weight * (ofGroup.bytes + ofNode.bytes) >= BYTES_MAX - total.bytes) return undefined;
    for (const usage of [total, ofGroup, ofNode]) charge(usage, 1, bytes);
    return {
      moveTo: (next) => {
        charge(ofNode, -1, bytes);
        ofNode = usageOf(this.#nodes, next);
        charge(ofNode, 1, bytes);
      },
      release: () => {
        for (const usage of [total, ofGroup, ofNode]) charge(usage, -1, bytes);
      },
    };
  }
}
