// On macOS, a holder that gets no kernel lock listens on a Unix socket instead.
//
// Unlike Linux, macOS also refuses a connection if the backlog is full (`unp_connect` in xnu), as happens when
// contenders poll a suspended holder. So each contender first appends a byte to the file `SOCKET.probes`. A refusal
// proves that the holder has ended only while there have been too few probes to fill the backlog.
import { fs } from '../builtin-module.js';
import { removeLeftover } from './claims.js';
import type { HeldFile, HeldState } from './kernel-lock.js';
import { listenAt, probeAt } from './lock-socket.js';

/** `sun_path` has 104 bytes, and libuv silently truncates a longer address. */
const ADDRESS_BYTES_MAX = 103;
/** Half of the backlog that macOS allows by default. */
const PROBES_MAX = 64;

/** The file that counts the probes of the socket `path`. */
const probesPath = (path: string): string => `${path}.probes`;

/** Listens on `path`, or returns undefined. `scratch` is an unused path in the same directory, and is not longer. */
export async function listenCounted(path: string, scratch: string): Promise<HeldFile | undefined> {
  if (Buffer.byteLength(path) > ADDRESS_BYTES_MAX) return undefined;
  const socket = await listenAt(scratch);
  const close = async (): Promise<void> => {
    await socket?.close();
    for (const each of [scratch, path, probesPath(path)]) await removeLeftover(each);
  };
  // libuv deletes the bound name when the thread ends. A missing socket proves nothing, so it gets another name.
  const isNamed =
    socket &&
    (await fs.promises.rename(scratch, path).then(
      () => true,
      () => false,
    ));
  if (isNamed && (await probeCounted(path)) === 'held') return { path, close };
  await close();
  return undefined;
}

/** Checks whether a holder listens on `path`. */
export async function probeCounted(path: string): Promise<HeldState> {
  try {
    if (!(await fs.promises.lstat(path)).isSocket()) return 'missing';
    if (Buffer.byteLength(path) > ADDRESS_BYTES_MAX) return 'unknown';
    await fs.promises.appendFile(probesPath(path), '.');
    const state = await probeAt(path);
    if (state !== 'refused') return state === 'listening' ? 'held' : state;
    return (await fs.promises.stat(probesPath(path))).size <= PROBES_MAX ? 'free' : 'unknown';
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT' ? 'missing' : 'unknown';
  }
}
