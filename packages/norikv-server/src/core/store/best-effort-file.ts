import type { Logger } from '../../ports/logger.js';
import type { MetaFile } from '../../ports/meta-file.js';

/** A small file that the node can do without. Writes run in order, and a failure is only logged. No method rejects. */
export class BestEffortFile<File extends MetaFile = MetaFile> {
  readonly #file: File;
  readonly #logger: Logger;
  #saving: Promise<void> = Promise.resolve();

  constructor(file: File, logger: Logger) {
    this.#file = file;
    this.#logger = logger;
  }

  /** Resolves when the writes so far have ended. */
  get saved(): Promise<void> {
    return this.#saving;
  }

  /** Passes the content to `read`, or undefined if there is no file. An exception of `read` counts as a failure. */
  async load(read: (bytes: Uint8Array | undefined) => unknown, warning: string): Promise<void> {
    try {
      await read(await this.#file.load());
    } catch (err) {
      this.#logger.warn({ err }, warning);
    }
  }

  write(change: (file: File) => Promise<void>, warning: string): Promise<void> {
    this.#saving = this.#saving
      .then(() => change(this.#file))
      .catch((err: unknown) => this.#logger.warn({ err }, warning));
    return this.#saving;
  }
}
