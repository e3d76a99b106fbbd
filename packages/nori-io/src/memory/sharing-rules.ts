import { busyError } from '../io-error.js';
import { parentOf } from './memory-names.js';

/** The handles that were opened through one name. */
interface OpenName {
  name: string;
  handles: number;
  isDeleted: boolean;
}

/**
 * What open files forbid on Windows. Names are normalized paths.
 *
 * libuv shares every right, so an open file can be renamed and deleted, but not replaced. On FAT and on network shares,
 * a deleted file keeps its name until its last handle is closed, and that name cannot be used.
 */
export class SharingRules {
  readonly #open = new Map<string, OpenName>();

  /** Records a handle. Returns the function to call when it is closed. */
  opened(name: string): () => void {
    const open = this.#open.get(name) ?? { name, handles: 0, isDeleted: false };
    this.#open.set(name, open);
    open.handles += 1;
    return () => {
      if (--open.handles === 0) this.#open.delete(open.name);
    };
  }

  /** @throws IoError if the deletion of `name` is pending */
  checkUsable(name: string, action: string): void {
    if (this.#open.get(name)?.isDeleted) throw busyError(action, name);
  }

  /** @throws IoError if `to` is open */
  rename(from: string, to: string): void {
    if (this.#open.has(to)) throw busyError('rename', from);
    const open = this.#open.get(from);
    if (open === undefined) return;
    this.#open.delete(from);
    open.name = to;
    this.#open.set(to, open);
  }

  unlink(name: string): void {
    const open = this.#open.get(name);
    if (open) open.isDeleted = true;
  }

  /** The entries of `directory` whose deletion is pending. */
  pendingIn(directory: string): string[] {
    return [...this.#open.values()]
      .filter(({ name, isDeleted }) => isDeleted && parentOf(name) === directory)
      .map(({ name }) => name.slice(name.lastIndexOf('/') + 1));
  }
}
