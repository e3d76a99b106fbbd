// Connects the Node.js client of the build that a cluster runs, because a client refuses the nodes of older releases.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';

/** @type {Map<string, string>} By client address: the checkout of each node that this process has started. */
export const ROOTS = new Map();

/** @type {(endpoints: string[], root?: string) => Promise<import('norikv-client').NoriClient>} */
export const connectClient = async (endpoints, root = ROOTS.get(endpoints[0])) => {
  const entry = root ? pathToFileURL(join(root, 'packages/norikv-client/dist/index.js')).href : 'norikv-client';
  return (await import(entry)).NoriClient.connect({ endpoints });
};
