import type { Clock } from 'nori-io';
import type { GroupId } from '../../domain/cluster/groups.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import { NodeError } from '../../domain/node-error.js';
import type { LogHistory } from '../../ports/log-history.js';
import type { KeySpan, ReplicaPage, ReplicaRead, ReplicaReadResult, ReplicaRow } from '../../ports/salvage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { ScanSlicer } from '../scan/scan-slicer.js';
import type { Store } from '../store/store.js';
import { earlierEnd, isBefore, keyAfter } from './key-spans.js';

/** What a key counts besides its bytes. */
const ROW_OVERHEAD_BYTES = 64;
const PAGE_TIMEOUT_MS = 100_000;

export interface ReplicaReaderDependencies {
  readonly store: Store;
  readonly history: Pick<LogHistory, 'lastPosition'>;
  readonly clock: Clock;
  /** The cluster's time, or the node's own while that is unknown. */
  readonly nowMs: () => number;
}

type Keys = Pick<ReplicaPage, 'rows' | 'end' | 'isDamaged'>;

/**
 * Reads pages of this node's replicas for a salvage. It needs no leader and no quorum, and keeps nothing between calls.
 *
 * A page lies wholly outside the known damage, or wholly inside it. Inside, a cursor that passes over the damage would
 * show overwritten and deleted values of deeper levels. So it supplies only the keys, and each is looked up. A lookup
 * succeeds if the key has a newer version than the damaged table, or if that table's filter excludes the key.
 */
export class ReplicaReader {
  readonly #deps: ReplicaReaderDependencies;

  constructor(deps: ReplicaReaderDependencies) {
    this.#deps = deps;
  }

  /** @throws NodeError */
  async read(read: ReplicaRead): Promise<ReplicaReadResult> {
    const { store, history } = this.#deps;
    const { group, start } = read;
    if (!isBefore(start, read.end)) throw new NodeError('INVALID_ARGUMENT', 'The range must end after its start.');
    const machine = store.settledMachine(group);
    if (machine === undefined) {
      // The log of an initial replica begins at index 1.
      const isUnused = store.isBlank(group) || (!store.position(group) && history.lastPosition(group)?.index === 1);
      return { kind: isUnused ? 'unused' : 'no-state' };
    }
    if (store.damage.diverged.has(group)) return { kind: 'diverged' };
    const applied = { term: machine.term, index: machine.index };
    const parts = [...machine.txns.parts.values()];
    const keys = await this.#readAroundDamage(read);
    if (store.settledMachine(group) !== machine) {
      throw new NodeError('UNAVAILABLE', `The replica of Raft group ${group} was replaced during the read. Retry it.`);
    }
    const prepared = parts
      .flatMap(({ writes, index }) => writes.map(({ key }) => ({ key, index })))
      .filter(({ key }) => compareKeys(key, start) >= 0 && isBefore(key, keys.end));
    return { kind: 'page', applied, prepared, ...keys };
  }

  /** A read that fails has recorded the damage, so the next one avoids it. */
  async #readAroundDamage(read: ReplicaRead): Promise<Keys> {
    const { clock } = this.#deps;
    const slicer = new ScanSlicer({ deadlineMs: clock.monotonic() + PAGE_TIMEOUT_MS, signal: undefined }, clock);
    // Each message names a file and an offset.
    const failures = new Set<string>();
    for (;;) {
      try {
        return await this.#readKeys(read, slicer);
      } catch (error) {
        if (!isCorruption(error) || failures.has(error.message)) throw error;
        failures.add(error.message);
        await slicer.pauseAfterRead(undefined);
      }
    }
  }

  async #readKeys(read: ReplicaRead, slicer: ScanSlicer): Promise<Keys> {
    const { store, nowMs } = this.#deps;
    const { group, start, bytesMax } = read;
    const { end, isDamaged } = firstPart(read, store.storage.integrity.unreadable(group));
    const timeMs = Math.max(store.groupTimeMs(group), nowMs());
    const cursor = store.storage.cursor({ fillCache: false, skipDamage: isDamaged });
    const rows: ReplicaRow[] = [];
    let last: Uint8Array | undefined;
    let bytes = 0;
    try {
      for (cursor.seek(group, start, end); ; cursor.next()) {
        for (; cursor.isSuspended; cursor.resume()) await slicer.pauseAfterRead(cursor.pendingRead);
        if (!cursor.valid) return { rows, end, isDamaged };
        const key = cursor.key();
        const stored = isDamaged ? await this.#lookUp(group, key) : cursor.entry();
        bytes += ROW_OVERHEAD_BYTES + key.length + (stored?.value.length ?? 0);
        if (bytes > bytesMax && last !== undefined) return { rows, end: key, isDamaged };
        if (stored !== undefined && (stored.expiresAtMs === 0 || stored.expiresAtMs > timeMs)) {
          const { value, term, index, expiresAtMs } = stored;
          rows.push({ key, value, version: { term, index }, expiresAtMs });
        }
        last = key;
        await slicer.pause();
      }
    } catch (error) {
      if (!isCorruption(error) || last === undefined) throw error;
      return { rows, end: keyAfter(last), isDamaged };
    } finally {
      cursor.close();
    }
  }

  /** Undefined: the key is absent or unreadable. */
  async #lookUp(group: GroupId, key: Uint8Array): Promise<StoredValue | undefined> {
    try {
      return await this.#deps.store.storage.read(group, key);
    } catch (error) {
      if (isCorruption(error)) return undefined;
      throw error;
    }
  }
}

const isCorruption = (error: unknown): error is NodeError => error instanceof NodeError && error.code === 'CORRUPTION';

/** The part of a span up to the next edge of the damage. */
const firstPart = ({ start, end }: KeySpan, unreadable: readonly KeySpan[]): Omit<Keys, 'rows'> => {
  const [next] = unreadable.filter((span) => isBefore(start, span.end)).sort((a, b) => compareKeys(a.start, b.start));
  const isDamaged = next !== undefined && compareKeys(next.start, start) <= 0;
  return { end: earlierEnd(end, isDamaged ? next.end : next?.start), isDamaged };
};
