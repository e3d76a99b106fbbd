// Temporary directories, and nodes that start quickly.
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NodeProcess, type Variables } from '../node-process.js';

export const temporaryDir = async (): Promise<{ readonly path: string; remove(): Promise<void> }> => {
  const path = await mkdtemp(join(tmpdir(), 'norikv-test-'));
  return { path, remove: () => rm(path, { recursive: true, force: true }) };
};

/** An empty variable counts as unset. */
export const DEFAULT_BALLAST: Variables = { NORIKV_BALLAST_MB: '' };

/**
 * The node has no ballast unless `env` includes {@link DEFAULT_BALLAST}, which saves writing 64 MiB per start.
 * @throws LaunchError if the process exits before it is ready
 */
export const launchNode = (dataDir: string, args: readonly string[] = [], env: Variables = {}): Promise<NodeProcess> =>
  NodeProcess.start(dataDir, args, { env: { NORIKV_BALLAST_MB: '0', ...env } });
