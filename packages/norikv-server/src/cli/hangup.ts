// Detects nohup. nohup sets SIGHUP to be ignored, but Node.js resets that at startup. Two traces remain: the shell
// records the command it ran in `$_`, and nohup reopens a terminal stdin as write-only.
import { readFileSync } from 'node:fs';

/** Whether a file that /proc describes was opened for writing only. */
const isWriteOnly = (fdInfo: string): boolean => /^flags:\s*\d*1$/m.test(fdInfo);

const stdinInfo = (): string => {
  try {
    return readFileSync('/proc/self/fdinfo/0', 'utf8');
  } catch {
    return '';
  }
};

export const isHangupIgnored = (env: Readonly<Record<string, string | undefined>>): boolean =>
  /(^|\/)nohup$/.test(env._ ?? '') || isWriteOnly(stdinInfo());
