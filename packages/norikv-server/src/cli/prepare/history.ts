// The file `history` of a node's folder (docs/formats/prepared-directory.md).
import { createHash } from 'node:crypto';
import { CommandFailure } from '../failure.js';

const HEADER = '# norikv history 1';
const ENTRY = /^(\S+) (\d+) ([0-9a-f]{64})$/;

export const digestOf = (content: string | Uint8Array): string => createHash('sha256').update(content).digest('hex');

/**
 * Every version that the files of a folder have had, so that a machine can tell an older copy of the directory.
 *
 * Entries are only appended, and `install.sh` keeps those that it has installed. It refuses a folder that lacks one of
 * them. Unlike a counter, that also stops an older copy which has been changed since, however often.
 */
export class History {
  readonly #entries: { readonly name: string; readonly digest: string }[] = [];

  /** @param text undefined for a new folder, or one of release 0.4.0 */
  constructor(text: string | undefined, path: string) {
    const [header = HEADER, ...lines] = text?.trimEnd().split('\n') ?? [];
    const unreadable = (): Error =>
      new CommandFailure(
        'FAILED_PRECONDITION',
        `${path} is damaged, or from a newer release. Nothing was changed. Restore it from your stored copy.`,
      );
    if (header !== HEADER) throw unreadable();
    for (const line of lines) {
      const [, name = '', version, digest = ''] = ENTRY.exec(line) ?? [];
      if (Number(version) !== this.#digestsOf(name).length + 1) throw unreadable();
      this.#entries.push({ name, digest });
    }
  }

  #digestsOf(name: string): string[] {
    return this.#entries.filter((entry) => entry.name === name).map(({ digest }) => digest);
  }

  has(name: string, content: string | Uint8Array): boolean {
    return this.#digestsOf(name).includes(digestOf(content));
  }

  /** Whether this is an earlier version of the file, and not its latest. */
  isSuperseded(name: string, content: string | Uint8Array): boolean {
    return this.has(name, content) && this.#digestsOf(name).at(-1) !== digestOf(content);
  }

  record(name: string, content: string | Uint8Array): void {
    const digest = digestOf(content);
    if (this.#digestsOf(name).at(-1) !== digest) this.#entries.push({ name, digest });
  }

  toString(): string {
    const versions = new Map<string, number>();
    const lines = this.#entries.map(({ name, digest }) => {
      versions.set(name, (versions.get(name) ?? 0) + 1);
      return `${name} ${versions.get(name)} ${digest}`;
    });
    return `${[HEADER, ...lines].join('\n')}\n`;
  }
}
