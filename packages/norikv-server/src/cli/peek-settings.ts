// What the launcher must know before it can load the configuration: loading a module starts the thread pool, and a pipe
// can be read only once.
import { readFileSync, statSync } from 'node:fs';
import { descriptorOf } from '../adapters/process/descriptors.js';

const CONFIG_BYTES_MAX = 1024 * 1024;
const STDERR = 2;

const lastValue = (args: readonly string[], flag: string): string | undefined =>
  args
    .flatMap((arg, at) => (arg === flag ? args[at + 1] : arg.startsWith(`${flag}=`) ? arg.slice(flag.length + 1) : []))
    .at(-1);

/** Removes what a variable from a file with quotes or Windows line endings has around its value. */
const bare = (value: string): string => value.replace(/^[\s"']+|[\s"']+$/g, '');

/** The text of the configuration file. Empty if there is none, and undefined if it cannot be read twice. */
const peekConfig = (args: readonly string[], env: NodeJS.ProcessEnv): string | undefined => {
  const path = bare(lastValue(args, '--config') ?? env.NORIKV_CONFIG ?? '');
  if (path.startsWith('/dev/fd/') || path === '/dev/stdin') return undefined;
  try {
    // After a plain `statSync` of a pipe, the module loader of Node.js 26.0 stops resolving symbolic links.
    const stats = statSync(path, { bigint: true });
    if (!stats.isFile()) return undefined;
    return stats.size > CONFIG_BYTES_MAX ? '' : readFileSync(path, 'utf8');
  } catch {
    return '';
  }
};

/** Whether `norikv start` will certainly be a supervisor. In doubt, as with `auto`, it keeps the pool of a node. */
export const asksForWorkers = (args: readonly string[], env: NodeJS.ProcessEnv): boolean => {
  const inFile = () => /^workers: +["']?(\d+)["']? *(#.*)?$/m.exec(peekConfig(args, env) ?? '')?.[1];
  return Number(lastValue(args, '--workers') ?? (env.NORIKV_WORKERS || inFile())) > 1;
};

const namesDescriptor = (value: string): boolean =>
  /\/(dev|proc\/[\w-]+)\/fd\/\d/.test(value) || (descriptorOf(bare(value)) ?? 0) > STDERR;

/** Whether a flag, a variable or the configuration file may name a descriptor other than the standard streams. */
export const mayNeedDescriptor = (args: readonly string[], env: NodeJS.ProcessEnv): boolean => {
  const config = peekConfig(args, env);
  if (config === undefined) return true;
  const values = new Set([
    ...args.map((arg) => arg.replace(/^--[\w-]+=/, '')),
    ...Object.entries(env).flatMap(([name, value = '']) => (name.startsWith('NORIKV_') ? value : [])),
    ...config.replace(/(^|\s)#.*/g, '').split(/[\s"',{}[\]]+/),
  ]);
  return [...values].some(namesDescriptor);
};
