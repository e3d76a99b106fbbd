// The keyspaces of an open database by name, and what each means for those who read and write: how its keys are stored, how long its
// entries live.
import { LsmError } from '../base/errors.js';
import { type KeyCodec, namedKeys } from '../base/key-codec.js';
import type { KeyspaceSettings } from '../base/types.js';
import type { KeyspaceMeta } from './keyspace-meta.js';

/** One keyspace of an open database. */
export interface KeyspaceState {
  /** Empty: the default keyspace. */
  readonly name: string;
  readonly keys: KeyCodec;
  /** As the database keeps them; replaced when they change. */
  settings: KeyspaceSettings;
  /** It was dropped, or is being dropped: whoever still has it is refused. */
  isDropped: boolean;
}

/** See the top of the file. */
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

  /** @throws LsmError `LSM_UNKNOWN_KEYSPACE` if the keyspace was dropped, or is of another database */
  assertKnown(scope: KeyspaceState): void {
    const isKnown = scope === this.default || this.#named.get(scope.name) === scope;
    if (!isKnown || scope.isDropped) throw unknownKeyspace(scope.name);
  }

  /** Takes note of a keyspace, or of its new settings. */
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

  /** Forgets a keyspace that is dropped. */
  forget(scope: KeyspaceState): void {
    this.#named.delete(scope.name);
  }
}

/** What callers have of keyspaces, and what it stands for. */
export const scopes = new WeakMap<object, KeyspaceState>();

/** The error for whoever names a keyspace that is not there. */
const unknownKeyspace = (name: string | undefined): LsmError =>
  new LsmError('LSM_UNKNOWN_KEYSPACE', `There is no keyspace ${JSON.stringify(name)}. openKeyspace creates it.`);
