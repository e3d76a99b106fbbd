import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { keyBytes } from '../../domain/watch/key-ranges.js';
import type { PinnedPosition, SnapshotView } from '../../ports/snapshot-calls.js';
import type { Router } from '../requests/router.js';
import { ReplicaCatchUp } from '../scan/replica-catch-up.js';
import type { Store } from '../store/store.js';
import { PinnedState } from './pinned-state.js';
import type { PinnerCalls } from './pinner-calls.js';

const MIRRORS_MAX = 8;
const IDLE_MS = 5_000;
/** A mirror is not built if more has been written since the cut. */
const LOG_BYTES_MAX = 16 * 1024 * 1024;
const CHANGED_KEYS_MAX = 10_000;
const READ_BYTES = 256 * 1024;
const GET_KEYS_MAX = 1_000;
const VALUE_BYTES_MAX = 8 * 1024 * 1024;
const NO_DEADLINE = Number.POSITIVE_INFINITY;

export interface MirrorsDependencies {
  readonly store: Store;
  readonly router: Router;
  readonly pinners: PinnerCalls;
  readonly clock: Clock;
}

interface Mirror {
  readonly handleId: string;
  usedMs: number;
  /** Undefined while it is being built, and if that has failed. */
  state?: PinnedState | undefined;
}

/**
 * Lets a long scan read a snapshot from this member's own replicas, so that no values cross the network.
 *
 * Only the leaders have pinned at the cut, and this member's replicas have moved on since. But few keys differ: of a
 * million keys that an export reads, perhaps a hundred were written after the cut. A *mirror* is the snapshot rebuilt
 * from that difference:
 *
 *  1. Wait until the replicas have applied the cut's positions, and pin them.
 *  2. Read their logs from the cut on, to find the keys with the scan's prefix that have changed.
 *  3. Fetch those keys from the pinners, and the ones that were locked at the cut, and overlay them on the pin.
 *
 * A mirror is only a cache: the pinners still confirm each page's handle, and serve the pages when there is none.
 */
export class Mirrors {
  readonly #deps: MirrorsDependencies;
  readonly #catchUp: ReplicaCatchUp;
  readonly #mirrors = new Map<string, Mirror>();

  constructor(deps: MirrorsDependencies) {
    this.#deps = deps;
    this.#catchUp = new ReplicaCatchUp(deps.store, deps.clock);
  }

  /** The state is valid only for keys with the prefix. */
  find(view: SnapshotView, prefix: Uint8Array): PinnedState | undefined {
    const mirror = this.#mirrors.get(nameOf(view, prefix));
    if (mirror !== undefined) mirror.usedMs = this.#deps.clock.monotonic();
    return mirror?.state;
  }

  /** Starts to build a mirror, unless that has been tried. */
  request(view: SnapshotView, prefix: Uint8Array): void {
    const name = nameOf(view, prefix);
    if (this.#mirrors.has(name) || this.#mirrors.size >= MIRRORS_MAX) return;
    const mirror: Mirror = { handleId: view.handle.id, usedMs: this.#deps.clock.monotonic() };
    this.#mirrors.set(name, mirror);
    const keep = (state: PinnedState | undefined): void => {
      if (this.#mirrors.get(name) === mirror) mirror.state = state;
      else state?.close();
    };
    this.#build(view, keyText(prefix)).then(keep, () => {});
  }

  async #build(view: SnapshotView, prefix: string): Promise<PinnedState | undefined> {
    const { store, pinners } = this.#deps;
    const { cut, handle } = view;
    const described = await Promise.all(
      view.pinners.map((id) => pinners.call(id, NO_DEADLINE, (member) => member.describe({ cut, handle }))),
    );
    const all = described.flatMap(({ positions }) => positions);
    await this.#catchUp.wait(all);
    const positions = all.filter(
      ({ group, index, timeMs }) =>
        (store.settledMachine(group)?.index ?? 0) >= index &&
        store.damage.of(group) === undefined &&
        // Compaction must not have dropped a key that was still alive at the cut.
        store.snapshots.droppedToMs(group) <= timeMs &&
        // The log must show every change since the cut. Before a group logs expiry events, it omits a batch's delete of
        // an expired key. That does not matter if the group had no time at the cut, and so no keys.
        (timeMs === 0 || (store.history.expiriesSince(group) ?? Number.POSITIVE_INFINITY) <= index),
    );
    if (positions.length === 0) return undefined;
    const state = new PinnedState(store, positions);
    let isBuilt = false;
    try {
      const keys = await this.#changedKeys(positions, prefix);
      if (keys === undefined) return undefined;
      for (const key of described.flatMap(({ lockedKeys }) => lockedKeys.map(keyText)))
        if (key.startsWith(prefix)) keys.add(key);
      isBuilt = await this.#overlay(state, view, Array.from(keys, keyBytes));
      return isBuilt ? state : undefined;
    } finally {
      if (!isBuilt) state.close();
    }
  }

  /** The keys, as `keyText`, that have changed between the positions and now. Undefined: too many, or unknown. */
  async #changedKeys(positions: readonly PinnedPosition[], prefix: string): Promise<Set<string> | undefined> {
    const { store, clock } = this.#deps;
    const applied = new Map<GroupId, number>(positions.map(({ group }) => [group, store.position(group)!.index]));
    const keys = new Set<string>();
    let logBytes = 0;
    let yieldAtBytes = READ_BYTES;
    for (let { group, term, index } of positions) {
      while (index < applied.get(group)!) {
        const entries = await store.history.read(group, { term, index, timeMs: undefined }, READ_BYTES);
        if (entries === undefined || entries.length === 0) return undefined;
        for (const entry of entries) {
          if (entry.index > applied.get(group)!) break;
          ({ term, index } = entry);
          logBytes += entry.bytes;
          for (const key of entry.changes.flatMap((change) => (change.part?.isCopy ? [] : keyText(change.key))))
            if (key.startsWith(prefix)) keys.add(key);
        }
        if (logBytes > LOG_BYTES_MAX || keys.size > CHANGED_KEYS_MAX) return undefined;
        if (logBytes < yieldAtBytes) continue;
        yieldAtBytes = logBytes + READ_BYTES;
        await new Promise<void>((resolve) => clock.nextTurn(resolve));
      }
    }
    return keys;
  }

  /** Returns false if the values are too large. */
  async #overlay(state: PinnedState, view: SnapshotView, keys: readonly Uint8Array[]): Promise<boolean> {
    const { pinners, router } = this.#deps;
    const overlay = [];
    let bytes = 0;
    while (overlay.length < keys.length) {
      const some = keys.slice(overlay.length, overlay.length + GET_KEYS_MAX);
      for (const [at, stored] of (await pinners.get(view, some, NO_DEADLINE)).entries()) {
        bytes += stored?.value.length ?? 0;
        if (stored === undefined || bytes > VALUE_BYTES_MAX) return false;
        overlay.push({
          key: some[at]!,
          group: router.groupOf(some[at]!),
          stored: stored.index === 0 ? undefined : stored,
        });
      }
    }
    state.overlay = overlay;
    return true;
  }

  /** Drops the mirrors of a handle, or all. */
  drop(handleId?: string): void {
    this.#dropIf((mirror) => handleId === undefined || mirror.handleId === handleId);
  }

  /** Drops the idle mirrors, and those that take too much space. */
  sweep(isExcessive: (state: PinnedState) => boolean): void {
    const nowMs = this.#deps.clock.monotonic();
    this.#dropIf(({ usedMs, state }) => nowMs - usedMs > IDLE_MS || (state !== undefined && isExcessive(state)));
  }

  #dropIf(isDropped: (mirror: Mirror) => boolean): void {
    for (const [name, mirror] of this.#mirrors) {
      if (!isDropped(mirror)) continue;
      this.#mirrors.delete(name);
      mirror.state?.close();
    }
  }
}

const nameOf = ({ cut }: SnapshotView, prefix: Uint8Array): string => `${cut} ${keyText(prefix)}`;
