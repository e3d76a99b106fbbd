import type { GroupId } from '../../domain/cluster/groups.js';
import { keyText } from '../../domain/codec/byte-text.js';
import { NO_VERSION } from '../../domain/kv/read.js';
import { compareKeys } from '../../domain/kv/scan-range.js';
import type { TxnCheck, TxnFailure, TxnRead } from '../../domain/kv/txn.js';
import type { Baseline } from '../../domain/txn/view.js';
import type { Change } from '../../domain/watch/change.js';
import { NOT_CACHED } from '../../ports/storage.js';
import type { StoredValue } from '../../ports/stored-value.js';
import type { Router } from '../requests/router.js';
import { evaluateTxn } from '../state-machine/txn-evaluation.js';
import type { Store } from '../store/store.js';
import type { Baselines } from './baselines.js';

/**
 * Lookups that never wait, as a shortcut for busy keys. The caller confirms the leadership.
 *
 * After a transaction over several groups has committed, its keys stay locked for another round of replication, until
 * its prepared parts are resolved. An ordinary read waits for that. But the new value is already known, so these
 * lookups take it from the prepared part. They give up if the key has an expiry, and the caller then takes the ordinary
 * path.
 */
export class CurrentValues {
  readonly #store: Store;
  readonly #router: Router;
  readonly #baselines: Baselines;

  constructor(store: Store, router: Router, baselines: Baselines) {
    this.#store = store;
    this.#router = router;
    this.#baselines = baselines;
  }

  /** The value of a locked key, if it has had that value since before the baseline. */
  readLocked(group: GroupId, key: Uint8Array, baseline: Baseline): TxnRead | undefined {
    const put = this.#committedPut(group, key, baseline.serial);
    if (put === undefined || !this.#mayRead(group) || !this.#baselines.timesAt(baseline, [group])) return undefined;
    return { value: put.value, version: put.version, expiresAtMs: 0 };
  }

  /** The first check that fails at this instant. Undefined: all hold, or one cannot be evaluated at once. */
  failureOf(checks: readonly TxnCheck[]): TxnFailure | undefined {
    for (const [index, check] of checks.entries()) {
      // The ordinary path loads large values in slices.
      if (index > 0 && this.#store.storage.sizes.pause !== undefined) return undefined;
      const current = this.#lookUp(this.#router.groupOf(check.key), check.key);
      if (current === NOT_CACHED || current?.expiresAtMs) return undefined;
      const state = { version: NO_VERSION, timeMs: 0, get: () => current };
      const verdict = evaluateTxn({ checks: [check], reads: [], writes: [] }, state);
      if (!verdict.ok) return { ...verdict, reason: 'check', index };
    }
    return undefined;
  }

  #lookUp(group: GroupId, key: Uint8Array): StoredValue | undefined | typeof NOT_CACHED {
    if (!this.#mayRead(group)) return NOT_CACHED;
    if (!this.#store.reads.isLocked(group, key)) return this.#store.storage.getCached(group, key);
    const put = this.#committedPut(group, key, Number.POSITIVE_INFINITY);
    return put === undefined ? NOT_CACHED : { ...put.version, value: put.value, expiresAtMs: 0 };
  }

  #mayRead(group: GroupId): boolean {
    return this.#store.log.mayLead(group) && this.#store.damage.of(group) === undefined;
  }

  #committedPut(group: GroupId, key: Uint8Array, serial: number): Change | undefined {
    const table = this.#store.tableOf(group);
    const part = table?.hasLocks ? table.locks.get(keyText(key)) : undefined;
    if (part === undefined || !this.#baselines.isCommitted(group, part, serial)) return undefined;
    const write = part.writes.find((each) => compareKeys(each.key, key) === 0);
    return write?.kind === 'put' && write.expiresAtMs === 0 ? write : undefined;
  }
}
