// A named keyspace of a database: keys of its own, settings of its own, and one log, one order of writes, one snapshot with all others.

import type { KeyspaceSettings } from './base/types.js';
import type { Database } from './db/database.js';
import { KeyedStore } from './keyed-store.js';
import { type KeyspaceState, scopes } from './manifest/keyspace-registry.js';

/** Made by `Lsm.openKeyspace` and `Lsm.keyspace`. After it was dropped its methods fail with `LSM_UNKNOWN_KEYSPACE`. */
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

  /** As the database keeps them. */
  get settings(): KeyspaceSettings {
    return this.#scope.settings;
  }
}
