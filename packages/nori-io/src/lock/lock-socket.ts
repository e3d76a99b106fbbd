// The holder listens on a Unix domain socket next to the lock file. The kernel closes the socket when the process exits
// for any reason, and then refuses connections from every PID and network namespace. A stopped or busy process still
// counts as alive: the kernel accepts connections until the backlog is full, then returns EAGAIN.
//
// This is Linux's mechanism; held-file.ts has the others. Socket addresses are limited to 107 bytes and libuv
// silently truncates longer ones, so the directory is addressed through /proc/self/fd.
//
// Socket events use `process.nextTick`, which fake timers can stall. This file avoids waiting for them where it can.
import type { FileHandle } from 'node:fs/promises';
import { dirname } from 'node:path';
import { builtinModule, fs } from '../builtin-module.js';

const ADDRESS_BYTES_MAX = 107;

/** Result of a connection attempt. */
export type SocketState =
  /** A process is listening. */
  | 'listening'
  /** No process is listening. */
  | 'refused'
  /** The socket file does not exist. */
  | 'missing'
  /** The attempt was inconclusive. */
  | 'unknown';

export interface ListeningSocket {
  /** Stops listening. The file stays. */
  close(): Promise<void>;
}

/** Paths of the sockets of this process. */
const listening = new Set<string>();

/**
 * On exit, replaces the sockets of locks still held with empty files, because tools that copy a directory fail on
 * sockets. Connecting to a regular file is refused just like connecting to a dead socket.
 */
function replaceSockets(): void {
  for (const path of listening) {
    try {
      const temporary = path.replace(/sock$/, 'tmp');
      fs.writeFileSync(temporary, '', { mode: 0o600 });
      fs.renameSync(temporary, path);
    } catch {
      // The directory is gone, or full. The next holder removes what is left.
    }
  }
}

/** Listens on a new socket `name` next to `lockPath`, without keeping the process alive. Undefined on failure. */
export async function listenOnSocket(lockPath: string, name: string): Promise<ListeningSocket | undefined> {
  if (process.platform !== 'linux') return undefined;
  const socket = await withSocketAddress(lockPath, name, undefined, listenAt);
  if (socket === undefined) return undefined;
  const path = `${dirname(lockPath)}/${name}`;
  if (listening.size === 0) process.on('exit', replaceSockets);
  listening.add(path);
  return {
    close() {
      listening.delete(path);
      if (listening.size === 0) process.off('exit', replaceSockets);
      return socket.close();
    },
  };
}

/** Tries to connect to the socket `name` next to `lockPath`. */
export async function probeSocket(lockPath: string, name: string): Promise<SocketState> {
  return await withSocketAddress<SocketState>(lockPath, name, 'unknown', probeAt);
}

async function withSocketAddress<T>(
  lockPath: string,
  name: string,
  otherwise: T,
  work: (address: string) => Promise<T>,
): Promise<T> {
  let directory: FileHandle;
  try {
    directory = await fs.promises.open(dirname(lockPath), 'r');
  } catch {
    return otherwise;
  }
  try {
    const address = `/proc/self/fd/${directory.fd}/${name}`;
    if (Buffer.byteLength(address) > ADDRESS_BYTES_MAX) return otherwise;
    return await work(address);
  } finally {
    await directory.close();
  }
}

/** Listens on `address`, without keeping the process alive. Undefined on failure. */
export async function listenAt(address: string): Promise<ListeningSocket | undefined> {
  const server = builtinModule('node:net').createServer((connection) => connection.destroy());
  server.on('error', () => undefined);
  try {
    // `exclusive` stops a node:cluster primary from listening on our behalf.
    server.listen({ path: address, exclusive: true });
  } catch {
    return undefined;
  }
  // Binding a Unix socket succeeds or fails synchronously.
  if (!server.listening) return undefined;
  server.unref();
  // Some file systems have no permissions. The socket carries no data.
  await fs.promises.chmod(address, 0o600).catch(() => {});
  return {
    async close() {
      server.close();
    },
  };
}

export async function probeAt(address: string): Promise<SocketState> {
  const { code } = await new Promise<NodeJS.ErrnoException>((resolve) => connect(address, resolve));
  if (code === undefined) return 'listening';
  if (code === 'ECONNREFUSED') return 'refused';
  if (code === 'ENOENT') return 'missing';
  return code === 'EAGAIN' ? 'listening' : 'unknown';
}

/** Reports the result of a connection attempt from `_destroy`, without waiting for an error event. */
function connect(address: string, report: (error: NodeJS.ErrnoException) => void): void {
  const socket = new (builtinModule('node:net').Socket)();
  const destroy = socket._destroy;
  socket._destroy = (error, done): void => {
    report(error ?? new Error('connected'));
    destroy.call(socket, error, done);
  };
  socket.on('connect', () => socket.destroy());
  socket.on('error', () => undefined);
  socket.connect(address);
}
