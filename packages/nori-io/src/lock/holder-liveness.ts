import { dirname } from 'node:path';
import { setTimeout } from '../time.js';
import { type Watched, watchBeats } from './heartbeat.js';
import { probeHeld } from './held-file.js';
import type { HeldState } from './kernel-lock.js';
import { isLocal } from './local-file-system.js';
import type { FoundLock, LockRecord } from './lock-record.js';
import { probeSocket, type SocketState } from './lock-socket.js';
import { type OwnProcess, processLives } from './own-process.js';

/** Liveness of a holder. `changed` means that the lock changed hands during the check. */
export type Liveness = 'alive' | 'dead' | 'unknown' | 'changed';

/** The system queries that the liveness check uses. Tests replace them. */
export interface LivenessProbes {
  readonly own: OwnProcess;
  processLives(pid: number, startTime: string, thread: number): Promise<boolean>;
  probe(lockPath: string, socket: string): Promise<SocketState>;
  probeHeld(lockPath: string, name: string): Promise<HeldState>;
  watch(path: string, beatMs: number): Promise<Watched>;
  isLocal(directory: string): Promise<boolean>;
}

export function systemProbes(own: OwnProcess): LivenessProbes {
  const sleep = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));
  return {
    own,
    processLives,
    probe: probeSocket,
    probeHeld,
    watch: (path, beatMs) => watchBeats(path, beatMs, sleep),
    isLocal,
  };
}

/**
 * Decides whether the process named in a lock file is alive. The first rule that applies wins:
 *
 * 1. Another kernel: use the heartbeat if the holder has one. Otherwise the holder is dead if only one kernel at a time
 *    can mount the file system, and unknown if not.
 * 2. The record names a held file (Windows and macOS). It is held: alive. It is free, or missing from a copy: dead.
 * 3. The file is a copy of a lock file: dead. In a copy, the device or inode differs from the record and nothing
 *    listens on the socket. (A directory seen through two mounts keeps its inodes.)
 * 4. Same PID namespace: alive if the process exists, has the recorded start time and still has the locking thread.
 * 5. The socket accepts a connection: alive. It refuses: dead.
 * 6. The holder has a heartbeat: dead after 15 missed intervals.
 * 7. Otherwise unknown, which the caller treats as alive.
 *
 * The kernel is the same if the boot IDs match. Without boot IDs, Linux compares hostnames and other systems assume the
 * same kernel. docs/decisions.md, "Directory lock", gives the reasons for the socket.
 */
export async function holderLiveness(found: FoundLock, probes: LivenessProbes): Promise<Liveness> {
  const { record } = found;
  const { own } = probes;
  if (!sameKernel(record, own)) return await fromAnotherKernel(found, probes);
  const held = record.held ? await probes.probeHeld(found.path, record.held) : 'unknown';
  if (held === 'held') return 'alive';
  if (held === 'free' || (held === 'missing' && isElsewhere(found))) return 'dead';
  const socket = record.socket === '' ? 'unknown' : await probes.probe(found.path, record.socket);
  if (await isCopy(found, socket, probes)) return 'dead';
  if (record.pidNamespace === own.pidNamespace) return await byProcess(record, probes);
  if (socket === 'listening') return 'alive';
  if (socket === 'refused') return 'dead';
  return record.beatMs > 0 ? await byHeartbeat(found, probes) : 'unknown';
}

function sameKernel(record: LockRecord, own: OwnProcess): boolean {
  if (record.bootId !== '' || own.bootId !== '') return record.bootId === own.bootId;
  return own.platform !== 'linux' || record.hostname === own.hostname;
}

const isElsewhere = ({ record, device, inode }: FoundLock): boolean =>
  inode !== record.inode || device !== record.device;

async function isCopy(found: FoundLock, socket: SocketState, probes: LivenessProbes): Promise<boolean> {
  const { record } = found;
  if (socket !== 'refused' && socket !== 'missing') return false;
  if (found.inode !== record.inode) return true;
  // The same inode on another device is a snapshot, or the same file seen through a network mount of this machine.
  return found.device !== record.device && (await probes.isLocal(dirname(found.path)));
}

async function fromAnotherKernel(found: FoundLock, probes: LivenessProbes): Promise<Liveness> {
  if (found.record.beatMs > 0) return await byHeartbeat(found, probes);
  return (await probes.isLocal(dirname(found.path))) ? 'dead' : 'unknown';
}

async function byProcess({ pid, startTime, thread }: LockRecord, probes: LivenessProbes): Promise<Liveness> {
  return (await probes.processLives(pid, startTime, thread)) ? 'alive' : 'dead';
}

async function byHeartbeat(found: FoundLock, probes: LivenessProbes): Promise<Liveness> {
  const watched = await probes.watch(found.path, found.record.beatMs);
  if (watched === 'changed') return 'changed';
  return watched === 'beats' ? 'alive' : 'dead';
}
