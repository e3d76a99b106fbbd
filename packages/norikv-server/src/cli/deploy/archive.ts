// The archive of norikv that `--archive` names.
import { readFile } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';
import { usageFailure } from '../failure.js';
import { digestOf } from '../prepare/history.js';

export interface Archive {
  readonly bytes: Uint8Array;
  readonly digest: string;
  readonly version: string;
}

const manifestOf = async (tar: Uint8Array): Promise<{ name?: unknown; version?: unknown } | undefined> => {
  const { unpackTar } = await import('modern-tar');
  const [manifest] = await unpackTar(tar, { filter: ({ name }) => name === 'package/package.json' });
  return manifest && JSON.parse(new TextDecoder().decode(manifest.data));
};

/** @throws CommandFailure `USAGE` */
export const readArchive = async (path: string): Promise<Archive> => {
  let why = 'it is not the package norikv';
  try {
    const bytes = await readFile(path);
    const { name, version } = (await manifestOf(gunzipSync(bytes))) ?? {};
    if (name === 'norikv' && typeof version === 'string') return { bytes, digest: digestOf(bytes), version };
  } catch (error) {
    why = (error as Error).message;
  }
  throw usageFailure(`--archive: ${path} cannot be used (${why}); give the file that \`npm run pack\` writes`);
};
