// The names of the files beside a lock. See docs/formats/lock-file.md.
import { basename, dirname } from 'node:path';
import { builtinModule, fs } from '../builtin-module.js';
import { whileBusy } from '../while-busy.js';

const SIBLING = /^(?:after-)?([0-9a-f]+)(?:-(-?\d+))?(\.tmp|\.tmp\.claim|\.sock|\.sock\.probes|\.held|)$/;

/** A file of a holder or contender. */
export interface Sibling {
  readonly name: string;
  readonly path: string;
  readonly nonce: string;
  /** In the name of a held file, the inode of its record. */
  readonly inode: string | undefined;
  readonly suffix: string;
}

export const siblingPath = (path: string, name: string): string => `${dirname(path)}/${name}`;
export const socketName = (path: string, nonce: string): string => `${basename(path)}.${nonce}.sock`;
export const temporaryPath = (path: string, nonce: string): string => `${path}.${nonce}.tmp`;
export const claimPath = (path: string, nonce: string): string => `${path}.after-${nonce}`;
export const heldPath = (path: string, nonce: string, inode: string, kind: 'held' | 'sock'): string =>
  `${path}.${nonce}-${inode}.${kind}`;

/** True for a file that can be probed for a live holder. */
export const showsLiveness = ({ suffix }: Sibling): boolean => suffix === '.sock' || suffix === '.held';

export function parseSibling(path: string, name: string): Sibling | undefined {
  const prefix = `${basename(path)}.`;
  if (!name.startsWith(prefix)) return undefined;
  const [, nonce, inode, suffix = ''] = SIBLING.exec(name.slice(prefix.length)) ?? [];
  return nonce === undefined ? undefined : { name, path: siblingPath(path, name), nonce, inode, suffix };
}

export async function listSiblings(path: string): Promise<Sibling[]> {
  const names = await whileBusy(() => fs.promises.readdir(dirname(path)));
  return names.sort().flatMap((name) => parseSibling(path, name) ?? []);
}

/** Returns 16 random hexadecimal digits. Loading `node:crypto` takes longer than the whole lock, so it comes last. */
export function newNonce(): string {
  const bytes = Buffer.alloc(8);
  if (process.platform === 'win32' || !readRandom(bytes)) builtinModule('node:crypto').randomFillSync(bytes);
  return bytes.toString('hex');
}

function readRandom(bytes: Uint8Array): boolean {
  let fd: number | undefined;
  try {
    fd = fs.openSync('/dev/urandom', 'r');
    return fs.readSync(fd, bytes, 0, bytes.length, null) === bytes.length;
  } catch {
    return false;
  } finally {
    if (fd !== undefined) fs.closeSync(fd);
  }
}
