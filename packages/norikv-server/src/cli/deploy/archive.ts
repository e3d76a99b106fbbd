// The archive of norikv that `--archive` names.
import { readFile } from 'node:fs/promises';
import { gunzipSync } from 'node:zlib';
import { usageFailure } from '../failure.js';
import { digestOf } from '../prepare/history.js';

const BLOCK_BYTES = 512;

export interface Archive {
  readonly bytes: Uint8Array;
  readonly digest: string;
  readonly version: string;
}

const manifestOf = (tar: Buffer): { name?: unknown; version?: unknown } | undefined => {
  for (let at = 0; tar[at]; ) {
    const size = Number.parseInt(tar.toString('latin1', at + 124, at + 136), 8);
    const start = at + BLOCK_BYTES;
    if (tar.toString('latin1', at, at + 100).startsWith('package/package.json\0')) {
      return JSON.parse(tar.toString('utf8', start, start + size));
    }
    at = start + Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
  return undefined;
};

/** @throws CommandFailure `USAGE` */
export const readArchive = async (path: string): Promise<Archive> => {
  let why = 'it is not the package norikv';
  try {
    const bytes = await readFile(path);
    const { name, version } = manifestOf(gunzipSync(bytes)) ?? {};
    if (name === 'norikv' && typeof version === 'string') return { bytes, digest: digestOf(bytes), version };
  } catch (error) {
    why = (error as Error).message;
  }
  throw usageFailure(`--archive: ${path} cannot be used (${why}); give the file that \`npm run pack\` writes`);
};

export const isOlder = (version: string, than: string): boolean =>
  version.localeCompare(than, 'en', { numeric: true }) < 0;
