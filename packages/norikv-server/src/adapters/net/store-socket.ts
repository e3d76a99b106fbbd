// The local socket through which the `norikv` command reaches an embedded node (docs/formats/data-directory.md).
import { randomBytes } from 'node:crypto';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { IDENTITY_FILE } from '../../domain/cluster/identity-file.js';

/** The dot keeps the survey of the encryption keys from reading it. */
const NAME = '.socket';
/** The limit of macOS. libuv silently truncates a longer address. */
const ADDRESS_BYTES_MAX = 103;
const GROUP_AND_OTHERS = 0o077;

/** The data directory of the store in `dir`. That of a test cluster with `dataDir` is one level down. */
export const dataDirOfStore = (dir: string): string =>
  !existsSync(join(dir, IDENTITY_FILE)) && existsSync(join(dir, 'n1', IDENTITY_FILE)) ? join(dir, 'n1') : dir;

const pathOf = (dataDir: string): string => resolve(dataDir, 'store-0', NAME);

const fits = (path: string): boolean => process.platform !== 'win32' && Buffer.byteLength(path) <= ADDRESS_BYTES_MAX;

/** Linux can name a directory by a descriptor, which must stay open while the address is used. */
const throughDescriptor = (descriptor: number): string => `/proc/self/fd/${descriptor}/${NAME}`;

/** The address of the store's socket. @throws the system's error if there is none */
export const findStoreSocket = async (dir: string): Promise<string> => {
  const path = pathOf(dataDirOfStore(dir));
  if (statSync(path).isFile()) return readFileSync(path, 'utf8');
  return fits(path) || process.platform !== 'linux' ? path : throughDescriptor(openSync(dirname(path), 'r'));
};

/** Chooses an address that only this user can connect to, and adds what must be undone to `cleanups`. */
const prepareAddress = (path: string, cleanups: (() => void)[]): string => {
  const isWindows = process.platform === 'win32';
  if (!isWindows && (statSync(dirname(path)).mode & GROUP_AND_OTHERS) !== 0) throw new Error('It is not private');
  if (fits(path)) return path;
  if (process.platform === 'linux') {
    const descriptor = openSync(dirname(path), 'r');
    cleanups.push(() => closeSync(descriptor));
    return throughDescriptor(descriptor);
  }
  // By default, only its creator and the administrators may write to a named pipe.
  const address = isWindows
    ? `\\\\.\\pipe\\norikv-${randomBytes(16).toString('hex')}`
    : join(mkdtempSync(join(tmpdir(), 'norikv-')), NAME);
  if (!isWindows) cleanups.push(() => rmSync(dirname(address), { recursive: true, force: true }));
  writeFileSync(path, address, { mode: 0o600 });
  return address;
};

/** Tools that copy a directory fail on sockets, so none may outlive the process. */
const open = new Set<() => void>();
const closeAll = (): void => {
  for (const close of open) close();
};

/**
 * Listens without keeping the process alive, and returns the function that ends this. The caller must hold the
 * directory's lock. A store works without the socket, so a file system that has no sockets or modes is no error.
 */
export const listenInStore = (
  dataDir: string,
  onConnection: (socket: Socket) => void,
  onError: (error: unknown) => void,
): (() => void) => {
  const path = pathOf(dataDir);
  const server = createServer({ pauseOnConnect: true }, (socket) => onConnection(socket.unref())).on('error', onError);
  const cleanups = [() => void server.close(), () => rmSync(path, { force: true })];
  const close = (): void => {
    if (!open.delete(close)) return;
    if (open.size === 0) process.off('exit', closeAll);
    try {
      for (const cleanup of cleanups) cleanup();
    } catch (error) {
      onError(error);
    }
  };
  if (open.size === 0) process.on('exit', closeAll);
  open.add(close);
  try {
    rmSync(path, { force: true });
    // `exclusive` stops a node:cluster primary from listening on our behalf.
    server.listen({ path: prepareAddress(path, cleanups), exclusive: true }).unref();
  } catch (error) {
    onError(error);
  }
  return close;
};
