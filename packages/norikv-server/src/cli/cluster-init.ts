// When `norikv cluster` runs `norikv init` for its user: only in a directory that had no node.
import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { IDENTITY_FILE } from '../domain/cluster/identity-file.js';
import { CommandFailure } from './failure.js';
import { initCluster } from './init.js';
import { quoted, writeError } from './output.js';

/** Exists from before the first node's directory until the cluster serves, so that an interrupted first run resumes. */
const PENDING_FILE = '.init-pending';
const WAIT_MS = 600_000;
const TIMEOUT_MS = 60_000;
const NODE_EXIT_MS = 5_000;

/** `blocked`: another program has the first node's port. It may be a node of another cluster, which must get no request. */
type ClusterStart = 'new' | 'existing' | 'blocked';

interface LocalCluster {
  readonly start: ClusterStart;
  readonly dataDir: string;
  readonly ids: readonly string[];
  readonly endpoint: string;
  readonly certsDir: string | undefined;
  /** Resolves when the nodes serve, or have been stopped. */
  readonly ready: Promise<unknown>;
}

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });

/** Call this before a node starts. Empty directories of nodes may be mount points, so they do not count as new. */
export const prepareStart = async (dataDir: string, ids: readonly string[], port: number): Promise<ClusterStart> => {
  const pending = join(dataDir, PENDING_FILE);
  if (!existsSync(pending) && ids.some((id) => existsSync(join(dataDir, id)))) return 'existing';
  // The nodes report a directory that cannot be written.
  await mkdir(dataDir, { recursive: true, mode: 0o700 })
    .then(() => writeFile(pending, ''))
    .catch(() => {});
  return (await isFree(port)) ? 'new' : 'blocked';
};

/** Creates a new cluster. For any other whose nodes are all empty, it prints why they wait. */
export const createIfNew = async (cluster: LocalCluster, signal: AbortSignal): Promise<void> => {
  const { start, dataDir, ids, endpoint, certsDir, ready } = cluster;
  const tokenFile = certsDir && join(certsDir, 'root.token');
  if (start === 'blocked') return;
  if (start === 'existing') {
    if (ids.some((id) => existsSync(join(dataDir, id, IDENTITY_FILE)))) return;
    const security = certsDir === undefined ? [] : ['--certs-dir', certsDir, '--token-file', tokenFile!];
    writeError(
      `norikv: the directories of the nodes in ${dataDir} exist, but hold no data. Check that their volumes are ` +
        'mounted. To create a new cluster in them, run this in another terminal: ' +
        ['norikv', 'init', '--endpoints', endpoint, ...security].map(quoted).join(' '),
    );
    return;
  }
  const { Credentials } = await import('norikv-client');
  const endpoints = [endpoint];
  const tls = certsDir !== undefined && { caFile: join(certsDir, 'ca.crt') };
  const credentials = new Credentials({ endpoints, tls, tokenFile }, {});
  const session = { endpoints, output: 'plain', timeoutMs: TIMEOUT_MS, credentials: async () => credentials } as const;
  try {
    await initCluster(session, WAIT_MS, signal);
  } catch (error) {
    if (!(error instanceof CommandFailure && error.code === 'ALREADY_EXISTS')) {
      // A node that cannot start breaks the call, and has the better explanation.
      await Promise.race([ready, sleep(NODE_EXIT_MS, undefined, { signal })]);
      throw error;
    }
  }
  await ready;
  if (!signal.aborted) await rm(join(dataDir, PENDING_FILE), { force: true });
};
