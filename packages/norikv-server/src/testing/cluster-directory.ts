// Where a test cluster keeps its files: in a temporary directory, or in its `dataDir`. Both hold
// an ordinary data directory for each node, and `certs` if the cluster is secure. The nodes' identity files are the
// only record of the cluster's layout.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { rmSync } from 'node:fs';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { nodeFileSystem as fs } from 'nori-io';
import { CA_FILES } from '../adapters/credentials/file-names.js';
import {
  type DataDir,
  type DataIdentity,
  isAllowedWhenBlank,
  OWNER_ONLY,
  openDataDir,
} from '../adapters/storage/data-dir.js';
import { SHARD_COUNT } from '../domain/cluster/groups.js';
import { StartupError } from '../domain/startup-error.js';
import type { CertificatesData } from './messages.js';
import { startThread } from './start-thread.js';
import { TestClusterError } from './test-cluster-error.js';
import { initialIdentity, nodeIdsOf } from './test-config.js';

const DEFAULT_NODES = 3;
const CERTS = 'certs';
const CERTS_UNFINISHED = 'certs.unfinished';

/** What a cluster keeps from one start to the next. */
interface Layout {
  readonly nodes: number;
  readonly replicationGroups: number;
  readonly secure: boolean;
}

/** The options that were given. The others come from the stored cluster, or have their defaults. */
export type WantedLayout = { readonly [Name in keyof Layout]: Layout[Name] | undefined };

export interface ClusterDirectory extends Omit<Layout, 'secure'> {
  readonly path: string;
  /** In hex. */
  readonly clusterId: string;
  /** The files outlive the cluster. */
  readonly isDurable: boolean;
  /** Undefined unless the cluster is secure. */
  readonly security: { readonly certsDir: string; readonly rootToken: string } | undefined;
  /** Resolves if a durable directory is deleted or moved. */
  readonly lost?: Promise<unknown>;
  /** Removes a temporary directory, or unlocks a durable one. Its nodes must have ended. */
  release(): Promise<void>;
  /** For the exit of the process, which releases locks by itself. */
  releaseSync(): void;
}

const newClusterId = (): string => randomBytes(16).toString('hex');

export const temporaryDirectory = async (wanted: WantedLayout): Promise<ClusterDirectory> => {
  const { nodes = DEFAULT_NODES, replicationGroups = 1, secure = false } = wanted;
  const path = await mkdtemp(join(tmpdir(), 'norikv-test-'));
  const everything = { recursive: true, force: true, maxRetries: 3 };
  const release = (): Promise<void> => rm(path, everything);
  try {
    if (secure) await createCertificates(path, nodes);
    const security = secure ? await securityOf(path) : undefined;
    const releaseSync = (): void => rmSync(path, everything);
    return {
      path,
      clusterId: newClusterId(),
      nodes,
      replicationGroups,
      isDurable: false,
      security,
      release,
      releaseSync,
    };
  } catch (error) {
    await release();
    throw error;
  }
};

/**
 * Opens or creates a cluster in `path`. This thread holds the locks of all nodes, so that they outlast a killed node.
 * That of `n1` comes first, and guards the rest.
 * @throws TestClusterError `DATA_DIR_IN_USE`, `DATA_DIR_MISMATCH`, `DATA_DIR_UNUSABLE`
 */
export const durableDirectory = async (path: string, wanted: WantedLayout): Promise<ClusterDirectory> => {
  const opened: DataDir[] = [];
  const open = async (nodeId: string): Promise<void> => {
    opened.push(await openDataDir({ fs, dir: join(path, nodeId), nodeId, nowMs: Date.now() }));
  };
  const release = async (): Promise<void> => {
    for (const { lock } of opened.splice(0).reverse()) await lock.release();
  };
  try {
    await fs.mkdir(path, OWNER_ONLY);
    const before = await ownNames(path);
    if (!before.includes('n1') && before.length > 0) throw missingNode(path, 'n1');
    await open('n1');
    const names = await ownNames(path);
    const stored = opened[0]!.identity;
    if (stored === undefined && names.some((name) => /^n[2-9]$/.test(name))) throw missingNode(path, 'n1');
    const hasCerts = stored !== undefined && names.includes(CERTS);
    const { nodes, replicationGroups, secure } = layoutOf(path, wanted, stored, hasCerts);
    // Certificates without an identity are from an interrupted first start, which may have had other options.
    if (stored === undefined) await rm(join(path, CERTS), { recursive: true, force: true });
    const clusterId = stored?.clusterId ?? newClusterId();
    // No node starts before all have an identity, so an interrupted first start can be completed.
    const hasRun = stored?.start !== undefined;
    for (const [index, nodeId] of nodeIdsOf(nodes).entries()) {
      if (hasRun && !names.includes(nodeId)) throw missingNode(path, nodeId);
      if (index > 0) await open(nodeId);
      const { identity, saveIdentity } = opened[index]!;
      if (identity === undefined) {
        if (hasRun) throw missingNode(path, nodeId);
        await saveIdentity(initialIdentity(clusterId, nodes, replicationGroups));
      } else if (identity.clusterId !== clusterId) {
        throw unusable(
          path,
          `${nodeId} belongs to another cluster than n1`,
          'Restore the whole directory from one copy',
        );
      }
    }
    if (secure && !hasCerts) await createCertificates(path, nodes);
    const security = secure ? await securityOf(path) : undefined;
    const lost = Promise.race(opened.map((each) => each.lost));
    return { path, clusterId, nodes, replicationGroups, isDurable: true, security, lost, release, releaseSync() {} };
  } catch (error) {
    await release();
    if (error instanceof TestClusterError) throw error;
    if (error instanceof StartupError && error.code === 'DATA_DIR_LOCKED') {
      const message =
        `dataDir ${path} is in use: ${(error.cause as Error).message}. ` +
        `Close that cluster, or choose another dataDir.`;
      throw new TestClusterError('DATA_DIR_IN_USE', message, { cause: error });
    }
    const reason = (error as Error).message.replaceAll('--data-dir', 'dataDir');
    throw new TestClusterError('DATA_DIR_UNUSABLE', `Cannot use dataDir ${path}: ${reason}`, { cause: error });
  }
};

/** The entries of the directory that belong to a cluster. Refuses a directory with others. */
const ownNames = async (path: string): Promise<string[]> => {
  const names = (await fs.readdir(path)).filter((name) => !isAllowedWhenBlank(name));
  const foreign = names.find((name) => !/^n[1-9]$/.test(name) && name !== CERTS && name !== CERTS_UNFINISHED);
  if (foreign === undefined) return names;
  throw unusable(path, `startTestCluster did not create ${JSON.stringify(foreign)}`, 'Choose an empty directory');
};

const layoutOf = (path: string, wanted: WantedLayout, stored: DataIdentity | undefined, hasCerts: boolean): Layout => {
  const keep = <Value>(name: keyof Layout, given: Value | undefined, found: Value | undefined): Value | undefined => {
    if (given === undefined || found === undefined || given === found) return given ?? found;
    throw new TestClusterError(
      'DATA_DIR_MISMATCH',
      `dataDir ${path} holds a cluster with ${name}: ${found}, which cannot be changed to ${given}. ` +
        `Its data is unchanged. Pass ${name}: ${found}, or choose another dataDir.`,
    );
  };
  const groups = stored && (stored.groups ?? SHARD_COUNT);
  return {
    nodes: keep('nodes', wanted.nodes, stored?.members?.length) ?? DEFAULT_NODES,
    replicationGroups: keep('replicationGroups', wanted.replicationGroups, groups) ?? 1,
    // An open cluster may become secure, but not the reverse.
    secure: keep('secure', wanted.secure, hasCerts || undefined) ?? true,
  };
};

const unusable = (path: string, why: string, advice: string): TestClusterError =>
  new TestClusterError('DATA_DIR_UNUSABLE', `Cannot use dataDir ${path}: ${why}. No data was changed. ${advice}.`);

/** An empty node that took its place would have forgotten its votes and acknowledged writes. */
const missingNode = (path: string, nodeId: string): TestClusterError =>
  unusable(path, `the data of node ${nodeId} is missing`, 'Restore the whole directory, or choose an empty one');

const createCertificates = async (path: string, nodes: number): Promise<void> => {
  const data: CertificatesData = { dir: join(path, CERTS_UNFINISHED), nodeIds: nodeIdsOf(nodes) };
  await rm(data.dir, { recursive: true, force: true });
  await once(startThread('test-certificates', 'norikv certificates', data), 'message');
  await fs.rename(data.dir, join(path, CERTS));
  await fs.syncDir(path);
};

const securityOf = async (path: string): Promise<ClusterDirectory['security']> => {
  const certsDir = join(path, CERTS);
  return { certsDir, rootToken: (await readFile(join(certsDir, CA_FILES.rootToken), 'utf8')).trim() };
};
