// The file in which `norikv watch` keeps its cursor.
import { realpath, stat, writeFile } from 'node:fs/promises';
import { readBoundedFile } from '../adapters/process/bounded-input.js';
import { CommandFailure } from './failure.js';

/** Far more than the longest cursor. */
const BYTES_MAX = 1024 * 1024;

const unusable = (error: Error): never => {
  throw new CommandFailure('CURSOR_FILE', `Cannot use the cursor file (${error.message}).`);
};

export interface CursorFile {
  /** Undefined: the file is missing. Empty: it has no cursor. */
  readonly cursor: string | undefined;
  /** Replaces the file atomically, so that a crash leaves the old cursor or the new one. */
  readonly save: (cursor: string) => Promise<void>;
}

const open = async (given: string): Promise<CursorFile> => {
  const stats = await stat(given).catch((error: NodeJS.ErrnoException) =>
    error.code === 'ENOENT' ? undefined : Promise.reject(error),
  );
  const bytes = stats?.isFile() ? await readBoundedFile(given, BYTES_MAX) : undefined;
  if (stats !== undefined && bytes === undefined) throw new Error(`${given} is not a small regular file`);
  const path = stats === undefined ? given : await realpath(given);
  const text = new TextDecoder().decode(bytes);
  const { nodeFileSystem } = await import('nori-io');
  const replace = async (cursor: string): Promise<void> => {
    await writeFile(`${path}.tmp`, `${cursor}\n`, { flush: true, mode: 0o600 });
    // Unlike `node:fs`, it waits while a program on Windows reads the file.
    await nodeFileSystem.rename(`${path}.tmp`, path);
  };
  return { cursor: stats && text.trim(), save: (cursor) => replace(cursor).catch(unusable) };
};

/** @throws CommandFailure */
export const openCursorFile = (path: string): Promise<CursorFile> => open(path).catch(unusable);
