// Node.js's compile cache, which saves a command the parsing of its source.
import { statSync } from 'node:fs';
import Module from 'node:module';
import { homedir } from 'node:os';
import { dirname, isAbsolute, join } from 'node:path';

/**
 * Returns the folder for the cache, or undefined if the user has none of their own. The cache holds code that will run
 * with the user's rights and token. So it is not in Node.js's default place, the shared temporary folder, and root
 * does not use that of the user who ran `sudo`.
 */
export const compileCacheDir = (env: NodeJS.ProcessEnv, uid: number | undefined): string | undefined => {
  try {
    const caches = env.XDG_CACHE_HOME || env.LOCALAPPDATA || join(env.HOME || homedir(), '.cache');
    const owner = (statSync(caches, { throwIfNoEntry: false }) ?? statSync(dirname(caches))).uid;
    // Windows has no user IDs.
    return isAbsolute(caches) && owner === (uid ?? owner) ? join(caches, 'norikv') : undefined;
  } catch {
    // A system user may have no home.
    return undefined;
  }
};

/** `NODE_COMPILE_CACHE` selects another folder, and `NODE_DISABLE_COMPILE_CACHE` none. */
export const enableCompileCache = (): void => {
  const dir = compileCacheDir(process.env, process.geteuid?.());
  if (dir !== undefined) Module.enableCompileCache(dir);
};
