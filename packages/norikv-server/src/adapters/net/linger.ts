import type { Clock } from 'nori-io';

const LINGER_MS = 1_000;

/** Destroys a connection after the client has had a second to read the last response and close it. */
export const destroyAfterLinger = (socket: { destroy(): unknown }, clock: Clock): void => {
  clock.setTimer(LINGER_MS, () => socket.destroy(), { unref: true });
};
