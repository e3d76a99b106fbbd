// The encryption keys of a store's files. Each function takes the node's file system, with its keys if it has any.
import { bytesByKey, type FileSystem, IoError, rekeyFile } from 'nori-io';
import { StartupError } from '../../domain/startup-error.js';

export const KEY_ID: RegExp = /^[0-9a-f]{32}$/;
/** Files that hold no data and are never encrypted, and those of file managers. */
const ALWAYS_PLAINTEXT = /^(ballast|CURRENT|\.)/;

/** The IDs that an identity file must list before `fs` writes a file. */
export const withCurrentKey = (fs: FileSystem, listed: readonly string[] = []): readonly string[] => {
  const id = fs.encryption?.keys.current?.id;
  return id === undefined || listed.includes(id) ? listed : [...listed, id];
};

/** @throws StartupError `KEY_MISSING` unless `fs` has all keys that `dir` needs */
export const requireKeyIds = (fs: FileSystem, dir: string, needed: readonly string[] = []): void => {
  const given = fs.encryption?.keys.keys.map(({ id }) => id);
  const missing = needed.filter((id) => KEY_ID.test(id) && !given?.includes(id));
  if (missing.length === 0) return;
  const [problem, advice] =
    given === undefined
      ? ['no key was given', 'Set --encryption-key-file or --encryption-key-command']
      : [
          `the given keys are: ${given.join(', ') || 'none'}`,
          'Add the missing line to the encryption key file, or check it for a typing error',
        ];
  const keys = `${missing.length === 1 ? 'key' : 'keys'} ${missing.join(', ')}`;
  throw new StartupError(
    'KEY_MISSING',
    `${dir} needs the encryption ${keys}, but ${problem}. Nothing was changed. ${advice}.`,
  );
};

/**
 * The bytes of a store by key ID, and under `plaintext`.
 * @param options.sync makes the absence of the other files durable
 */
export const storeBytesByKey = (
  fs: FileSystem,
  store: string,
  { sync = false }: { readonly sync?: boolean } = {},
): Promise<Record<string, number>> => bytesByKey(fs, store, { skip: (name) => ALWAYS_PLAINTEXT.test(name), sync });

/** Moves the files of `AtomicFile` to the current key. The libraries move their own. */
export const rekeySmallFiles = async (fs: FileSystem, paths: readonly string[]): Promise<void> => {
  const unlessAbsentOrDamaged = (error: unknown): void => {
    // The reader of a damaged file decides whether the node can do without it.
    if (!(error instanceof IoError && (error.code === 'IO_NOT_FOUND' || error.code === 'IO_CORRUPT'))) throw error;
  };
  for (const path of paths) {
    await fs.unlink(`${path}.tmp`).catch(unlessAbsentOrDamaged);
    await rekeyFile(fs, path, `${path}.tmp`).catch(unlessAbsentOrDamaged);
  }
};
