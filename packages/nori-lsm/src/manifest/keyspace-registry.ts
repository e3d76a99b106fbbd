import { LsmError } from '../base/errors.js';
import { type KeyCodec, namedKeys } from '../base/key-codec.js';
import type { KeyspaceSettings } from '../base/options.js';
import type { KeyspaceMeta } from './keyspace-meta.js';

/** One keyspace of an open database. */
export interface KeyspaceState {
  /** Empty for the default keyspace. */
  readonly name: string;
  readonly keys: KeyCodec;
  /** Replaced when the settings change. */
  settings: KeyspaceSettings;
  /** Set once a drop has started. Operations on the keyspace are then rejected. */
  isDropped: boolean;
}

/** The keyspaces of an open database, by name. */
export class KeyspaceRegistry {
  readonly default: KeyspaceState;
  readonly #named = new Map<string, KeyspaceState>();

  constructor(defaultKeys: KeyCodec, named: Iterable<KeyspaceMeta>) {
    this.default = { name: '', keys: defaultKeys, settings: {}, isDropped: false };
    for (const meta of named) this.set(meta);
  }

  /** Names, sorted. */
  get names(): string[] {
    return [...this.#named.values()].flatMap(({ name, isDropped }) => (isDropped ? [] : [name])).sort();
  }

  get(name: string): KeyspaceState | undefined {
    return this.#named.get(name);
  }

  /** @throws LsmError `LSM_UNKNOWN_KEYSPACE` */
  find(keyspace: string | { readonly name: string }): KeyspaceState {
    const isNamed = typeof keyspace === 'string';
    const scope = isNamed ? this.#named.get(keyspace) : scopes.get(keyspace);
    if (scope === undefined) throw unknownKeyspace(isNamed ? keyspace : keyspace?.name);
    this.assertKnown(scope);
    return scope;
  }

  /** @throws LsmError `LSM_UNKNOWN_KEYSPACE` if the keyspace was dropped or belongs to another database */
  assertKnown(scope: KeyspaceState): void {
    const isKnown = scope === this.default || this.#named.get(scope.name) === scope;
    if (!isKnown || scope.isDropped) throw unknownKeyspace(scope.name);
  }

  /** Adds a keyspace or updates its settings. */
  set({ id, name, settings }: KeyspaceMeta): KeyspaceState {
    const known = this.#named.get(name);
    if (known?.keys.id === id) {
      known.settings = settings;
      return known;
    }
    const scope = { name, keys: namedKeys(id), settings, isDropped: false };
    this.#named.set(name, scope);
    return scope;
  }

  /** Removes a dropped keyspace. */
  forget(scope: KeyspaceState): void {
    this.#named.delete(scope.name);
  }
}

/** Maps public `Keyspace` objects to their state. */
export const scopes = new WeakMap<object, KeyspaceState>();

const unknownKeyspace = (name: string | undefined): LsmError =>
  new LsmError('LSM_UNKNOWN_KEYSPACE', `Keyspace ${JSON.stringify(name)} does not exist. Create it with openKeyspace.`);
