import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll } from 'vitest';

/**
 * Returns a promisified `execFile` whose processes are killed when the calling suite ends. A test's timeout does not end
 * them, and npm can loop if a registry has a package's new version but not yet that of its peer dependency.
 */
export const commandRunner = () => {
  const children = [];
  afterAll(() => {
    for (const child of children) child.kill('SIGKILL');
  });
  return (command, args, options = {}) => {
    const result = promisify(execFile)(command, args, options);
    children.push(result.child);
    return result;
  };
};
