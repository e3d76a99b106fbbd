// Reads a small input whole: a file, a pipe, a device or stdin. A wrong path must not exhaust the memory.
import { createReadStream } from 'node:fs';
import { type FileHandle, open, realpath, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import { descriptorOf, isInput } from './descriptors.js';

/** Some network file systems report no links for any file, so only these paths are judged by that count. */
const DESCRIPTOR = /^\/(dev|proc)\//;

/** What the code `EBADF` of {@link readBoundedFile} says about a path. */
export const NOT_PASSED = 'names a descriptor that was not passed for reading; sudo and npx close descriptors';

/** Resolves with undefined as soon as the input exceeds `bytesMax`, because it may be endless. */
export const readBounded = async (
  input: AsyncIterable<Uint8Array>,
  bytesMax: number,
): Promise<Uint8Array | undefined> => {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of input) {
    bytes += chunk.length;
    if (bytes > bytesMax) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
};

/** Resolves with undefined if the file exceeds `bytesMax`. Rejects with the errors of `node:fs`. */
export const readBoundedFile = async (path: string, bytesMax: number): Promise<Uint8Array | undefined> => {
  const fd = descriptorOf(path);
  if (fd !== undefined && !isInput(fd)) {
    throw Object.assign(new Error(`it ${NOT_PASSED}`), { code: 'EBADF' });
  }
  let file: FileHandle;
  try {
    file = await open(path);
  } catch (error) {
    if (fd === undefined) throw error;
    // Linux opens such a path again. That fails for a socket, and for what a more privileged parent has opened.
    const from = (await stat(path)).isFile() ? { start: 0 } : {};
    return readBounded(createReadStream(path, { fd, autoClose: false, ...from, end: bytesMax }), bytesMax);
  }
  try {
    if ((await file.stat()).size > bytesMax) return undefined;
    // Pipes and devices report no size, and a file may grow. `end` prevents a read ahead, which a pipe could block.
    return await readBounded(file.createReadStream({ autoClose: false, end: bytesMax }), bytesMax);
  } finally {
    await file.close();
  }
};

/** False for a pipe, a device, and the unlinked file of a here-document. The reader reports any other fault. */
export const isReadableAgain = async (path: string): Promise<boolean> => {
  const stats = await stat(path).catch(() => undefined);
  return stats === undefined || stats.isDirectory() || (stats.isFile() && (stats.nlink > 0 || !DESCRIPTOR.test(path)));
};

/** Follows symbolic links if the path exists. */
export const realPathOf = (path: string): Promise<string> => realpath(path).catch(() => resolve(path));
