// Shared by the encryption tests of the storage libraries.
import { type FileSystem, Keyring } from 'nori-io';

const keyFrom = (first: number): string =>
  Buffer.from(Array.from({ length: 32 }, (_, i) => first + i)).toString('base64');

export const [A, B] = [keyFrom(0), keyFrom(224)];
export const idOf = (key: string): string => Keyring.from([key]).currentId;
/** Turning encryption on, rotating and turning it off: the first key before, and the keys after. */
export const KEY_CHANGES: [name: string, before: string[] | undefined, after: string[]][] = [
  ['turning encryption on', undefined, [A]],
  ['rotation', [A], [B, A]],
  ['turning encryption off', [A], ['plaintext', A]],
];

export const readFile = (fs: FileSystem, path: string): Buffer => {
  const file = fs.openSync(path, 'read');
  const bytes = Buffer.alloc(file.sizeSync());
  file.readSync(bytes, 0);
  file.closeSync();
  return bytes;
};

/** Creates a file, or overwrites a part of it. */
export const writeAt = async (fs: FileSystem, path: string, bytes: Uint8Array, position = 0): Promise<void> => {
  const file = await fs.open(path, (await fs.stat(path)) ? 'write' : 'create');
  await file.write([bytes], position).finally(() => file.close());
};

/** The content of each file below `dir`, by path. */
export const contents = async (fs: FileSystem, dir: string): Promise<Record<string, string>> => {
  const found = {};
  for (const name of await fs.readdir(dir)) {
    const path = `${dir}/${name}`;
    const kind = (await fs.stat(path))?.kind;
    if (kind === 'directory') Object.assign(found, await contents(fs, path));
    else if (kind === 'file') found[path] = readFile(fs, path).toString('latin1');
  }
  return found;
};

export const filesWith = async (fs: FileSystem, dir: string, marker: string): Promise<string[]> =>
  Object.entries(await contents(fs, dir)).flatMap(([path, text]) => (text.includes(marker) ? [path] : []));

/** Inverts the given bits of a stored byte. */
export const flipAt = (fs: FileSystem, path: string, offset: number, bits = 4): Promise<void> =>
  writeAt(fs, path, Uint8Array.of(readFile(fs, path)[offset]! ^ bits), offset);

/** Ways to damage an encryption header, as offset and new bytes. */
export const HEADER_DAMAGE: [part: string, offset: number, bytes: Uint8Array][] = [
  ['magic', 2, new Uint8Array(1)],
  ['key ID', 14, new Uint8Array(4)],
  ['salt', 40, new Uint8Array(8)],
  ['whole', 0, new Uint8Array(64)],
];
