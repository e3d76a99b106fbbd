// Persists a node's ID, boot number and an upper bound of its incarnation across restarts.
import { createReadStream, fsync } from 'node:fs';
import { open, rename } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { promisify } from 'node:util';
import { setTimeout } from 'nori-observe/time';
import { SwimError } from '../errors.js';

export interface NodeState {
  readonly id: string;
  readonly boot: number;
  readonly incarnation: number;
}

const BUSY = { codes: ['EPERM', 'EACCES', 'EBUSY'], attempts: 100, pauseMs: 50 };
const FORMAT = 1;
/** Far more than any state. A longer file is not read to its end. */
const FILE_BYTES_MAX = 64 * 1024;

export class StateFile {
  readonly #path: string;
  /** The write in flight. `#next` is the state to write after it. */
  #writing: Promise<void> | undefined;
  #next: NodeState | undefined;

  constructor(path: string) {
    // The process may change its working directory before the next write.
    this.#path = resolve(path);
  }

  /** @throws SwimError SWIM_CORRUPT_STATE or SWIM_STATE_FAILED */
  async read(id: string): Promise<NodeState | undefined> {
    let text = '';
    try {
      for await (const piece of createReadStream(this.#path, { encoding: 'utf8', end: FILE_BYTES_MAX })) text += piece;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
      throw this.#failed('read', error);
    }
    const state = parse(text);
    if (state === undefined) {
      const advice = 'restore it, or remove it if no other node of this cluster has this id';
      throw new SwimError('SWIM_CORRUPT_STATE', `${this.#path} is damaged or has an unknown format: ${advice}.`);
    }
    if (state.id !== id) {
      throw new SwimError(
        'SWIM_CORRUPT_STATE',
        `${this.#path} belongs to node ${JSON.stringify(state.id)}, not ${JSON.stringify(id)}.`,
      );
    }
    return state;
  }

  /** Resolves when this state, or a later one, is durable. @throws SwimError SWIM_STATE_FAILED */
  async write(state: NodeState): Promise<void> {
    this.#next = state;
    while (this.#next !== undefined) {
      this.#writing ??= this.#writeNext().finally(() => {
        this.#writing = undefined;
      });
      await this.#writing;
    }
  }

  /** Resolves when no write is in flight. */
  async settled(): Promise<void> {
    await this.#writing?.catch(() => {});
  }

  async #writeNext(): Promise<void> {
    const state = this.#next;
    this.#next = undefined;
    const temporary = `${this.#path}.tmp`;
    try {
      const file = await open(temporary, 'w', 0o600);
      try {
        await file.writeFile(`${JSON.stringify({ format: FORMAT, ...state })}\n`);
        // The handles of Yarn's Plug'n'Play cannot sync.
        await promisify(fsync)(file.fd);
      } finally {
        await file.close();
      }
      await replace(temporary, this.#path);
      await syncDirectory(dirname(this.#path));
    } catch (error) {
      throw this.#failed('written', error);
    }
  }

  #failed(verb: string, cause: unknown): SwimError {
    const what = `${this.#path} could not be ${verb} (${(cause as Error).message})`;
    return new SwimError('SWIM_STATE_FAILED', `${what}: check that its directory exists and is writable.`, { cause });
  }
}

function parse(text: string): NodeState | undefined {
  try {
    const { format, id, boot, incarnation } = JSON.parse(text) as Record<string, unknown>;
    if (format !== FORMAT || typeof id !== 'string' || !isCount(boot) || !isCount(incarnation)) return undefined;
    return { id, boot, incarnation };
  } catch {
    return undefined;
  }
}

function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}

/** Windows refuses to rename while another program, such as a virus scanner, has either file open. */
async function replace(from: string, to: string): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await rename(from, to);
    } catch (error) {
      const isBusy = process.platform === 'win32' && BUSY.codes.includes((error as NodeJS.ErrnoException).code ?? '');
      if (!isBusy || attempt === BUSY.attempts) throw error;
      await new Promise<void>((resolve) => setTimeout(resolve, BUSY.pauseMs));
    }
  }
}

/** Best effort, because some systems cannot sync a directory. */
async function syncDirectory(path: string): Promise<void> {
  try {
    const directory = await open(path, 'r');
    try {
      await promisify(fsync)(directory.fd);
    } finally {
      await directory.close();
    }
  } catch {}
}
