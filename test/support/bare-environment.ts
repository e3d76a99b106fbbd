// An environment with only node and npm, for installing and running the examples.
import { existsSync, mkdirSync, realpathSync, symlinkSync } from 'node:fs';
import { delimiter, join } from 'node:path';

/** @param scratch receives a bin folder and an empty npm cache, so that npm can install only from archives */
export const bareEnvironment = (scratch: string): Record<string, string> => {
  const bin = join(scratch, 'bin');
  mkdirSync(bin);
  symlinkSync(process.execPath, join(bin, 'node'));
  const npm = process.env.PATH?.split(delimiter).find((folder) => existsSync(join(folder, 'npm')));
  symlinkSync(realpathSync(join(npm!, 'npm')), join(bin, 'npm'));
  return { PATH: bin, HOME: scratch, npm_config_cache: join(scratch, 'cache') };
};
