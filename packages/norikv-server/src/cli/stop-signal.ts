// Waits for a signal that starts a graceful shutdown.
//
// - SIGTERM, SIGINT, SIGQUIT and SIGBREAK request a shutdown. A second request exits at once, unless it arrives within
//   a second: one Ctrl-C can be delivered twice, by the terminal and by npm.
// - SIGHUP requests a shutdown but never forces an exit, because shells and the kernel may each send it. It is ignored
//   under nohup.
// - SIGUSR2 is ignored. Log rotation tools send it, and by default it would terminate the process.
// - Windows cannot send a signal to one process, so a parent sends a message over the IPC channel instead.
import type { ChildProcess } from 'node:child_process';
import { EXIT } from './failure.js';
import { isHangupIgnored } from './hangup.js';

/** Signals within this time of the first are duplicates. */
const DUPLICATE_MS = 1000;

const STOP_SIGNALS: readonly NodeJS.Signals[] =
  process.platform === 'win32' ? ['SIGTERM', 'SIGINT', 'SIGBREAK'] : ['SIGTERM', 'SIGINT', 'SIGQUIT'];

const STOP_MESSAGE = 'shutdown';

/** Starts the graceful shutdown of a child that has an IPC channel. On Windows, `kill` would end it at once. */
export const requestStop = (child: ChildProcess): void => {
  if (process.platform !== 'win32') child.kill('SIGTERM');
  else if (child.connected) child.send(STOP_MESSAGE, () => {});
};

/** Listens from construction until the process ends. */
export class StopSignal {
  /** Resolves to the name of the first signal. */
  readonly received: Promise<NodeJS.Signals>;
  #firstAtMs: number | undefined;

  constructor() {
    this.received = new Promise((resolve) => {
      const onSignal = (signal: NodeJS.Signals): void => {
        const nowMs = process.uptime() * 1000;
        const isRepeated = this.#firstAtMs !== undefined && nowMs - this.#firstAtMs > DUPLICATE_MS;
        if (isRepeated && signal !== 'SIGHUP') process.exit(EXIT.failed);
        this.#firstAtMs ??= nowMs;
        resolve(signal);
      };
      for (const signal of STOP_SIGNALS) process.on(signal, onSignal);
      process.on('SIGHUP', isHangupIgnored(process.env) ? () => {} : onSignal);
      if (process.platform !== 'win32') process.on('SIGUSR2', () => {});
      // A node that `norikv cluster` started stops when the IPC channel to its parent closes.
      if (process.connected) {
        process.once('disconnect', () => onSignal('SIGTERM'));
        process.on('message', (message) => message === STOP_MESSAGE && onSignal('SIGTERM'));
        process.channel?.unref();
      } else if (process.send !== undefined) onSignal('SIGTERM');
    });
  }
}
