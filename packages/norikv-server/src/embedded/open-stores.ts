// The stores that this thread has open, each shared by all `openStore` calls for its directory.
import { version } from '../../package.json';
import { StartupError } from '../domain/startup-error.js';
import type { EmbeddedNode } from './embedded-node.js';

interface OpenStore {
  readonly node: EmbeddedNode;
  /** The IDs of its encryption keys. */
  readonly keys: string;
  clients: number;
}

interface Directory {
  store: OpenStore | undefined;
  /** The last of the opens and closes, which run one at a time. It never rejects. */
  last: Promise<unknown>;
}

/**
 * By real path. A hot reload evaluates this module again, and an application may have several copies of it, so the map
 * is global. Another release has its own, and finds the directory locked.
 */
const directories = (): Map<string, Directory> =>
  ((globalThis as Record<symbol, Map<string, Directory> | undefined>)[Symbol.for(`norikv.stores@${version}`)] ??=
    new Map());

const inTurn = <T>(path: string, step: (directory: Directory) => Promise<T>): Promise<T> => {
  const all = directories();
  const directory = all.get(path) ?? { store: undefined, last: Promise.resolve() };
  all.set(path, directory);
  const result = directory.last.then(() => step(directory));
  const forget = (): void => {
    if (directory.last === last && directory.store === undefined) all.delete(path);
  };
  const last = result.then(forget, forget);
  directory.last = last;
  return result;
};

export interface StoreUse {
  readonly node: EmbeddedNode;
  /** Stops the node if this was its last use. Idempotent. */
  readonly release: () => Promise<void>;
}

/** Returns the node of the directory, which `start` starts if there is none. @throws StartupError */
export const useStore = (path: string, keys: string, start: () => Promise<EmbeddedNode>): Promise<StoreUse> =>
  inTurn(path, async (directory) => {
    // A test may have deleted the directory of a store that it has not closed.
    if (directory.store !== undefined && !(await directory.store.node.isIntact())) {
      await directory.store.node.stop().catch(() => {});
      directory.store = undefined;
    }
    const store = (directory.store ??= { node: await start(), keys, clients: 0 });
    if (store.keys !== keys) {
      throw new StartupError(
        'DATA_DIR_LOCKED',
        `This process has ${path} open with other encryptionKeys. Pass the same keys, or close that store first.`,
      );
    }
    store.clients++;
    let released: Promise<void> | undefined;
    const release = async (now: Directory): Promise<void> => {
      if (--store.clients > 0) return;
      if (now.store === store) now.store = undefined;
      await store.node.stop();
    };
    return { node: store.node, release: () => (released ??= inTurn(path, release)) };
  });
