// Other programs on Windows, which has neither signals nor process groups, and runs no script without a shell.
import { spawnSync } from 'node:child_process';
import { win32 } from 'node:path';

const TASKKILL_TIMEOUT_MS = 10_000;

/** Advice for a program that could not be started. */
export const BATCH_FILE_ADVICE = 'On Windows, put cmd /c before a built-in command or a batch file, such as npm';

/**
 * Ends a process and its descendants at once. Its parent must not have seen it exit, or the ID may be another's.
 * @returns false if descendants may remain
 */
export const killWindowsTree = (pid: number): boolean => {
  // Windows would look for a bare name in the working directory first.
  const taskkill = win32.join(process.env.SystemRoot ?? 'C:\\Windows', 'System32', 'taskkill.exe');
  const options = { stdio: 'ignore', windowsHide: true, timeout: TASKKILL_TIMEOUT_MS } as const;
  if (spawnSync(taskkill, ['/pid', String(pid), '/t', '/f'], options).status === 0) return true;
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // It has ended.
  }
  return false;
};
