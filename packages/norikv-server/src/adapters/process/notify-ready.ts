import { execFile } from 'node:child_process';
import type { Logger } from '../../ports/logger.js';

/**
 * Tells systemd that a service of `Type=notify` has started. Node.js has no Unix datagram sockets, so systemd's own
 * program sends the message, which the unit must allow with `NotifyAccess=all`.
 */
export const notifyReady = (logger: Logger): void => {
  if (!process.env.NOTIFY_SOCKET) return;
  execFile('systemd-notify', ['--ready'], (err) => {
    if (err) logger.warn({ err }, 'systemd-notify failed, so the service may stay in the state "activating"');
  });
};
