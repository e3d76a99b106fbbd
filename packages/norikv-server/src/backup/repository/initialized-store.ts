// An empty directory or prefix may be a volume that is not mounted, or a mistyped name. So only `norikv backup init`
// creates a destination, and every other command writes through an `InitializedStore`.
import { BackupError } from '../backup-error.js';
import { type ObjectInfo, type ObjectStore, UnreadableError } from '../stores/object-store.js';
import { INITIALIZED, MARKER } from './layout.js';
import { assertNoOtherFiles, readMarker } from './marker.js';

const exists = (store: ObjectStore, name: string): Promise<boolean> =>
  store.get(name, { offset: 0, bytes: 0 }).then(
    (bytes) => bytes !== undefined,
    (error: unknown) =>
      (error instanceof UnreadableError && error.code !== 'DESTINATION_DENIED') || Promise.reject(error),
  );

/** A repository counts, whichever release has created it, and also if its marker has to be rebuilt. */
const isInitialized = async (store: ObjectStore): Promise<boolean> =>
  (await exists(store, MARKER)) || (await exists(store, INITIALIZED)) || (await readMarker(store)) !== undefined;

/** Returns false if the destination exists already. @throws BackupError `REPOSITORY_FOREIGN` if it has other files */
export const initializeDestination = async (store: ObjectStore): Promise<boolean> => {
  if (await isInitialized(store)) return false;
  await assertNoOtherFiles(store);
  await store.put(INITIALIZED, new Uint8Array(0));
  return true;
};

/** @throws BackupError `REPOSITORY_NOT_FOUND` */
export const assertInitialized = async (store: ObjectStore): Promise<void> => {
  if (await isInitialized(store)) return;
  throw new BackupError(
    'REPOSITORY_NOT_FOUND',
    `${store.location} is not a backup destination, so nothing was written to it. If it has had backups, its volume ` +
      'may be unmounted, or its name mistyped. To create a new one, run `norikv backup init DEST` once.',
  );
};

/** Checks before each write that the destination still exists, because a volume can vanish while a command runs. */
export class InitializedStore implements ObjectStore {
  readonly location: string;
  readonly #store: ObjectStore;

  constructor(store: ObjectStore) {
    this.location = store.location;
    this.#store = store;
  }

  get readBytes(): number {
    return this.#store.readBytes;
  }

  get isVersioned(): boolean {
    return this.#store.isVersioned;
  }

  async put(name: string, bytes: Uint8Array): Promise<void> {
    await assertInitialized(this.#store);
    await this.#store.put(name, bytes);
  }

  async create(name: string, bytes: Uint8Array): Promise<boolean> {
    await assertInitialized(this.#store);
    return this.#store.create(name, bytes);
  }

  get(...[name, part]: Parameters<ObjectStore['get']>): Promise<Uint8Array | undefined> {
    return this.#store.get(name, part);
  }

  list(prefix: string): AsyncIterable<ObjectInfo> {
    return this.#store.list(prefix);
  }

  delete(name: string): Promise<void> {
    return this.#store.delete(name);
  }

  removeLeftovers(folder?: string): Promise<void> {
    return this.#store.removeLeftovers(folder);
  }
}
