// Messages to systemd, for a service of `Type=notify`. Node.js has no Unix datagram sockets, so systemd's own program
// sends them, which the unit must allow with `NotifyAccess=all`.
import { execFile } from 'node:child_process';
import type { Logger } from '../../ports/logger.js';

/** Reports that the service has started. */
export const notifyReady = (logger: Logger): void => {
  if (!process.env.NOTIFY_SOCKET) return;
  execFile('systemd-notify', ['--ready'], (err) => {
    if (err) logger.warn({ err }, 'systemd-notify failed, so the service may stay in the state "activating"');
  });
};

/** Sets the line that `systemctl status` shows. It ignores a failure, because the log has the same text. */
export const notifyStatus = (status: string): void => {
  if (process.env.NOTIFY_SOCKET) execFile('systemd-notify', [`--status=${status}`], () => {});
};
