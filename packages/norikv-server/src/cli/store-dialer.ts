// Connects the command to a store that a program has open.
import { connect, type Socket } from 'node:net';
import { findStoreSocket } from '../adapters/net/store-socket.js';
import { CommandFailure } from './failure.js';

/** Whether a process listens at `path`. A socket file outlives a program that was killed. */
const isListening = (path: string): Promise<boolean> =>
  new Promise((resolve) => {
    const socket = connect(path, () => {
      socket.destroy();
      resolve(true);
    });
    socket.on('error', () => resolve(false));
  });

const dialers = new Map<string, Promise<() => Socket>>();

const findDialer = async (dir: string): Promise<() => Socket> => {
  const path = await findStoreSocket(dir).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EACCES') return undefined;
    throw new CommandFailure('PERMISSION_DENIED', `Only the owner of ${dir} can reach its store. Run as that user.`);
  });
  if (path !== undefined && (await isListening(path))) return () => connect(path);
  throw new CommandFailure(
    'UNAVAILABLE',
    `No program has a store open in ${dir}. Start the program, or serve the directory with norikv start --data-dir.`,
  );
};

/** Resolves to a function that opens a connection to the client port of the store. @throws CommandFailure */
export const dialerOfStore = (dir: string): Promise<() => Socket> => {
  if (!dialers.has(dir)) dialers.set(dir, findDialer(dir));
  return dialers.get(dir)!;
};
