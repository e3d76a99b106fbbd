import type { ObjectInfo, ObjectStore } from './object-store.js';

/** The objects below one folder of another store. It shares that store's connections and its count of read bytes. */
export class FolderStore implements ObjectStore {
  readonly location: string;
  readonly #parent: ObjectStore;
  readonly #folder: string;

  /** @param folder ends with `/` */
  constructor(parent: ObjectStore, folder: string) {
    this.location = `${parent.location.replace(/\/+$/, '')}/${folder.slice(0, -1)}`;
    this.#parent = parent;
    this.#folder = folder;
  }

  get readBytes(): number {
    return this.#parent.readBytes;
  }

  get isVersioned(): boolean {
    return this.#parent.isVersioned;
  }

  put(name: string, bytes: Uint8Array): Promise<void> {
    return this.#parent.put(this.#folder + name, bytes);
  }

  create(name: string, bytes: Uint8Array): Promise<boolean> {
    return this.#parent.create(this.#folder + name, bytes);
  }

  get(...[name, part]: Parameters<ObjectStore['get']>): Promise<Uint8Array | undefined> {
    return this.#parent.get(this.#folder + name, part);
  }

  async *list(prefix: string): AsyncGenerator<ObjectInfo> {
    for await (const { name, bytes } of this.#parent.list(this.#folder + prefix)) {
      yield { name: name.slice(this.#folder.length), bytes };
    }
  }

  delete(name: string): Promise<void> {
    return this.#parent.delete(this.#folder + name);
  }

  removeLeftovers(folder = ''): Promise<void> {
    return this.#parent.removeLeftovers(this.#folder + folder);
  }
}
