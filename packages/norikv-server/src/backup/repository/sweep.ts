import type { ObjectStore } from '../stores/object-store.js';

/**
 * Deletes the objects that a prune has found unneeded, while the same writer takes further backups.
 *
 * Those backups need only what the latest one needed when the prune began, which the prune keeps, and what they store
 * themselves. An object is named by its contents, so one that they store can also be among the garbage, as when a
 * backup repeats a failed one. The writer therefore announces each object before it stores it.
 */
export class Sweep {
  readonly #store: ObjectStore;
  readonly #kept = new Set<string>();
  readonly #deletions = new Map<string, Promise<void>>();

  constructor(store: ObjectStore) {
    this.#store = store;
  }

  /** Resolves when the object can be stored without being deleted afterwards. */
  async keep(name: string): Promise<void> {
    this.#kept.add(name);
    await this.#deletions.get(name)?.catch(() => undefined);
  }

  async delete(name: string): Promise<void> {
    if (this.#kept.has(name)) return;
    const deletion = this.#store.delete(name).finally(() => this.#deletions.delete(name));
    this.#deletions.set(name, deletion);
    await deletion;
  }
}
