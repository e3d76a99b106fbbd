import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { invalidArgument } from '../common/errors.js';

/** Several times the size of a system's bundle of public CAs. */
const FILE_BYTES_MAX = 1024 * 1024;
const CHUNK_BYTES = 4096;

const CAUSES: Readonly<Record<string, string>> = {
  ENOENT: 'does not exist',
  ENOTDIR: 'does not exist: part of its path is a file, not a directory',
  EISDIR: 'is a directory, not a file',
  EACCES: 'is not readable by this user',
};

/** Stops soon after the limit, because a device may have no end. */
const readBytes = (path: string): Buffer => {
  const file = openSync(path, 'r');
  try {
    const chunks: Buffer[] = [];
    for (let total = 0; total <= FILE_BYTES_MAX;) {
      const chunk = Buffer.alloc(CHUNK_BYTES);
      const bytes = readSync(file, chunk);
      if (bytes === 0) break;
      chunks.push(chunk.subarray(0, bytes));
      total += bytes;
    }
    return Buffer.concat(chunks);
  } finally {
    closeSync(file);
  }
};

/** Decodes UTF-8, without a byte order mark. @throws NoriError `INVALID_ARGUMENT` */
export const decodeText = (source: string, bytes: Uint8Array): string => {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes);
  } catch {
    throw invalidArgument(`${source} is not UTF-8 text; save it as UTF-8`);
  }
};

const readText = (source: string, path: string): string => {
  let bytes: Buffer;
  try {
    bytes = readBytes(path);
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    throw invalidArgument(`${source} ${CAUSES[code] ?? `cannot be read (${code})`}`);
  }
  if (bytes.length > FILE_BYTES_MAX) throw invalidArgument(`${source} is larger than ${FILE_BYTES_MAX} bytes`);
  return decodeText(source, bytes);
};

/**
 * Reads a token or CA file, and returns a function that gives its current contents. That function rereads the file and
 * parses it only if it has changed. It keeps the last valid contents while the file is missing or half written.
 *
 * @param source names the file, as the subject of a message
 * @throws NoriError `INVALID_ARGUMENT` if the file is unusable now
 */
export const followFile = <Value>(source: string, path: string, parse: (text: string) => Value): (() => Value) => {
  let text = readText(source, path);
  let value = parse(text);
  return () => {
    try {
      // A pipe can be read only once.
      const current = statSync(path).isFile() ? readText(source, path) : text;
      if (current !== text) {
        value = parse(current);
        text = current;
      }
    } catch {
      // The next connection tries again.
    }
    return value;
  };
};
