// Snapshots that the core of a group has asked for, between that moment and the one in which it sends them.
import type { Snapshot } from '../../types.js';
import type { SnapshotSource } from '../ports.js';
import type { SnapshotSlot } from './snapshot-slots.js';

const NO_DATA = new Uint8Array(0);

/** A snapshot, and the room to send it. */
export interface OpenedSnapshot {
  readonly source: SnapshotSource;
  readonly slot: SnapshotSlot;
}

export class OpenedSnapshots {
  readonly #opened = new Map<Snapshot, OpenedSnapshot>();

  /** Takes over the room. @returns what stands for it in the core, which has no state */
  add(opened: OpenedSnapshot): Snapshot {
    const { term, index, config } = opened.source;
    const snapshot: Snapshot = { term, index, config, data: NO_DATA };
    this.#opened.set(snapshot, opened);
    return snapshot;
  }

  /** Hands over what was opened, and the room for it. */
  take(snapshot: Snapshot): OpenedSnapshot | undefined {
    const opened = this.#opened.get(snapshot);
    this.#opened.delete(snapshot);
    return opened;
  }

  /** Releases all that were not sent. */
  end(): void {
    for (const { source, slot } of this.#opened.values()) {
      source.release();
      slot.release('given-up');
    }
    this.#opened.clear();
  }
}
