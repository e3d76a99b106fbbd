// Working directories for measurements: fresh ones, and prepared ones that several measurements share.
import { dirname } from 'node:path';
import { removeDirectory, temporaryPath } from './children.mjs';

/** Calls `work` with a path that does not exist yet, and removes it afterwards. */
export const inEmptyDirectory = async (name, work) => {
  const dir = temporaryPath(name);
  try {
    return await work(dir);
  } finally {
    removeDirectory(dirname(dir));
  }
};

const preparedDirectories = new Map();

/** Prepares a directory once per `name` and store, and reuses it until `forget` or the end of the run. */
export const prepared = async (name, store, prepare) => {
  const id = `${name} ${store}`;
  let found = preparedDirectories.get(id);
  if (found === undefined) {
    const dir = temporaryPath(store);
    found = { dir, ...(await prepare(dir)) };
    preparedDirectories.set(id, found);
  }
  return found;
};

/** Removes a prepared directory that no later measurement needs. */
export const forget = (name) => {
  for (const [id, { dir }] of preparedDirectories) {
    if (!id.startsWith(`${name} `)) continue;
    removeDirectory(dirname(dir));
    preparedDirectories.delete(id);
  }
};
