// Runs another norikv command on this machine.
import { execFile } from 'node:child_process';
import { CommandFailure } from '../failure.js';

/**
 * Returns its stdout. It gets none of the shell's `NORIKV_` variables, which may be those of another cluster.
 * @throws CommandFailure with the command's own code and message
 */
export const runOwnCommand = (
  words: readonly string[],
  variables: Readonly<Record<string, string>> = {},
  signal?: AbortSignal,
): Promise<string> => {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('NORIKV_'));
  const options = { env: { ...Object.fromEntries(inherited), ...variables }, maxBuffer: 2 ** 26, signal };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, [process.argv[1]!, ...words], options, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const [, code = 'INTERNAL', message = stderr || error.message] = /^norikv: (\w+): (.*)/m.exec(stderr) ?? [];
      reject(new CommandFailure(code, message));
    });
  });
};
