import { type ClientClock, type ClientTimer, UNREF } from '../clock.js';

const HEDGE_MS = 250;
const REPEATS_MAX = 3;

/**
 * Repeats a call of the handshake until the returned timer is cancelled. The earlier calls stay open, and the caller
 * keeps the first that responds.
 *
 * A gRPC proxy chooses a node for each call, and may keep choosing a frozen one. If a new connection started over after
 * one such call, its chances would be too low for a lock to survive the backoff between connections.
 */
export const hedge = (clock: ClientClock, repeat: () => void): ClientTimer => {
  let timer: ClientTimer;
  const schedule = (repeats: number): void => {
    const onDue = (): void => {
      if (repeats < REPEATS_MAX) schedule(repeats + 1);
      repeat();
    };
    timer = clock.setTimer(HEDGE_MS, onDue, UNREF);
  };
  schedule(1);
  return { cancel: () => timer.cancel() };
};
