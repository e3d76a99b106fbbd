import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import type { PeerCalls } from '../../ports/peer-calls.js';
import { splitSnapshot } from '../store/snapshot-format.js';
import type { Store } from '../store/store.js';
import { RepairClient } from './repair-client.js';

/** Asking costs the other node a flush and the export of a few tables. */
const VALID_MS = 10_000;

export interface SnapshotSizesDependencies {
  readonly store: Pick<Store, 'storage'>;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'membersOf'>;
  /** Undefined: there are no other nodes. */
  readonly calls: PeerCalls | undefined;
  readonly clock: Clock;
}

/** Learns how large a group's snapshot would be, by opening one on another replica and reading its first bytes. */
export class SnapshotSizes {
  readonly #deps: SnapshotSizesDependencies;
  readonly #abort = new AbortController();
  readonly #known = new Map<GroupId, { readonly bytes: number | undefined; readonly atMs: number }>();

  constructor(deps: SnapshotSizesDependencies) {
    this.#deps = deps;
  }

  /** Undefined: no other replica can supply one now. */
  async of(group: GroupId): Promise<number | undefined> {
    const { clock } = this.#deps;
    const known = this.#known.get(group);
    if (known !== undefined && clock.monotonic() - known.atMs < VALID_MS) return known.bytes;
    const bytes = await this.#ask(group).catch(() => undefined);
    this.#known.set(group, { bytes, atMs: clock.monotonic() });
    return bytes;
  }

  close(): void {
    this.#abort.abort();
  }

  async #ask(group: GroupId): Promise<number | undefined> {
    const { store, peers, calls, clock } = this.#deps;
    const client = new RepairClient(calls, group, this.#abort.signal, clock);
    const others = peers.membersOf(group).filter((nodeId) => nodeId !== peers.nodeId);
    const choice = await client.choose(others, 0);
    // A full disk may not have stored or flushed the latest deletes.
    if (choice.state !== 'repairing' || choice.isFull) return undefined;
    const snapshot = await client.open(choice.nodeId, 0);
    try {
      return await store.storage.snapshots.announcedBytes((await splitSnapshot(group, snapshot.chunks())).keys);
    } finally {
      snapshot.close();
    }
  }
}
