// Chooses and probes the file beside the lock by which a holder shows that it lives.
import { listenCounted, probeCounted } from './counted-socket.js';
import { type HeldFile, type HeldState, hasKernelLock, probeKernelLock, takeKernelLock } from './kernel-lock.js';
import { heldPath, newNonce, parseSibling, temporaryPath } from './lock-names.js';
import { probeSocket, type SocketState } from './lock-socket.js';

const BY_SOCKET: Readonly<Record<SocketState, HeldState>> = {
  listening: 'held',
  refused: 'free',
  missing: 'missing',
  unknown: 'unknown',
};

/** On Windows and macOS, holds a file for the record with this nonce and inode, if the system allows it. */
export async function holdFile(lockPath: string, nonce: string, inode: string): Promise<HeldFile | undefined> {
  if (!hasKernelLock()) return undefined;
  const locked = await takeKernelLock(heldPath(lockPath, nonce, inode, 'held'));
  if (locked || process.platform !== 'darwin') return locked;
  return listenCounted(heldPath(lockPath, nonce, inode, 'sock'), temporaryPath(lockPath, newNonce()));
}

/** Probes the held file or socket `name` beside `path`. Only the kind of system that created it can do that. */
export async function probeHeld(path: string, name: string): Promise<HeldState> {
  const lockPath = path.replace(/\.after-[0-9a-f]+$/, '');
  const sibling = parseSibling(lockPath, name);
  if (sibling === undefined || (sibling.inode !== undefined) !== hasKernelLock()) return 'unknown';
  if (sibling.inode === undefined) return BY_SOCKET[await probeSocket(lockPath, name)];
  if (sibling.suffix === '.held') return probeKernelLock(sibling.path, temporaryPath(lockPath, newNonce()));
  return process.platform === 'darwin' ? probeCounted(sibling.path) : 'unknown';
}
