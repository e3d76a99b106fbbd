import type { KeyspaceSettings } from './base/options.js';
import type { Database } from './db/database.js';
import { KeyedStore } from './keyed-store.js';
import { type KeyspaceState, scopes } from './manifest/keyspace-registry.js';

/**
 * A named keyspace, similar to a column family. It has its own keys and settings, and shares the WAL, the write order
 * and snapshots with the rest of the database. Returned by `Lsm.openKeyspace` and `Lsm.keyspace`. After it is dropped,
 * its methods fail with `LSM_UNKNOWN_KEYSPACE`.
 */
export class Keyspace extends KeyedStore {
  readonly name: string;
  readonly #scope: KeyspaceState;

  /** @internal */
  constructor(database: Database, scope: KeyspaceState) {
    super(database, scope);
    this.name = scope.name;
    this.#scope = scope;
    scopes.set(this, scope);
  }

  /** The stored settings. */
  get settings(): KeyspaceSettings {
    return this.#scope.settings;
  }
}
