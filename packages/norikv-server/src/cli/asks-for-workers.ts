// The launcher sizes the thread pool before it can load the configuration, because loading a module starts the pool.
import { readFileSync, statSync } from 'node:fs';

const lastValue = (args: readonly string[], flag: string): string | undefined =>
  args
    .flatMap((arg, at) => (arg === flag ? args[at + 1] : arg.startsWith(`${flag}=`) ? arg.slice(flag.length + 1) : []))
    .at(-1);

const inFile = (path: string): string | undefined => {
  try {
    // A pipe can be read only once.
    if (path.startsWith('/dev/fd/') || path === '/dev/stdin' || !statSync(path).isFile()) return undefined;
    return /^workers: +["']?(\d+)["']? *(#.*)?$/m.exec(readFileSync(path, 'utf8'))?.[1];
  } catch {
    return undefined;
  }
};

/** Whether `norikv start` will certainly be a supervisor. In doubt, as with `auto`, it keeps the pool of a node. */
export const asksForWorkers = (args: readonly string[], env: NodeJS.ProcessEnv): boolean => {
  const file = lastValue(args, '--config') ?? env.NORIKV_CONFIG;
  return Number(lastValue(args, '--workers') ?? (env.NORIKV_WORKERS || (file && inFile(file)))) > 1;
};
