import type { Logger } from '../../ports/logger.js';
import type { MetaFile } from '../../ports/meta-file.js';
import type { StorageIntegrity } from '../../ports/storage-integrity.js';
import { BestEffortFile } from '../store/best-effort-file.js';

export interface DamageRecordDependencies {
  readonly file: MetaFile & { remove(): Promise<void> };
  readonly integrity: StorageIntegrity;
  readonly logger: Logger;
}

/**
 * Remembers across restarts which tables are corrupt. Otherwise a node would count as intact until its scrub reached the
 * table again, which can take a day, and an operator or a lowering could remove the replicas that really are.
 *
 * The file only names tables (docs/formats/data-directory.md). A start verifies them again, so an outdated name, or a
 * table that the operator has put back, does no harm. A failure to read or write the file is only logged.
 */
export class DamageRecord {
  readonly #deps: DamageRecordDependencies;
  readonly #file: BestEffortFile<DamageRecordDependencies['file']>;
  /** The file's text, or undefined if that is not known. */
  #saved: string | undefined;
  #isClosed = false;

  constructor(deps: DamageRecordDependencies) {
    this.#deps = deps;
    this.#file = new BestEffortFile(deps.file, deps.logger);
  }

  /** Verifies the recorded tables, and keeps the record current from then on. Never rejects. */
  async open(): Promise<void> {
    const { integrity } = this.#deps;
    await this.#file.load((bytes) => {
      this.#saved = new TextDecoder().decode(bytes);
      return bytes && integrity.verify(this.#saved.split('\n'));
    }, 'Could not verify the tables that were damaged before the start. The scrub will do that');
    integrity.onChange(() => this.#save());
    this.#save();
  }

  /** Waits for the save in flight. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.#file.saved;
  }

  #save(): void {
    if (this.#isClosed) return;
    const names = this.#deps.integrity.damage().map((table) => table.file.split(/[/\\]/).at(-1));
    const text = names.sort().join('\n');
    if (text === this.#saved) return;
    this.#saved = text;
    void this.#file.write(
      (file) => (text === '' ? file.remove() : file.save(new TextEncoder().encode(text))),
      'Could not record which tables are damaged',
    );
  }
}
