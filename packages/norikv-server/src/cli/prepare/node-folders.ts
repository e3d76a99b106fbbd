// The directory of `norikv prepare`:
//
//   certs/, data.key, backup.key    the secrets, as `norikv cert` and `norikv key` manage them; created only once
//   backup.token                    from `norikv user add`, once the cluster runs
//   client.env                      the variables that connect the CLI as root
//   cluster-id                      from `norikv deploy`, once the cluster runs
//   nodes/ID/                       what deploy/install-node.sh installs on one machine
//
// In a node's folder, norikv.yaml, norikv-backup.env, drop-ins and edited units belong to the operator. Everything else
// there is a copy, which each run renews.
import { existsSync } from 'node:fs';
import { appendFile, readdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { loadEncryptionKeys } from '../../adapters/credentials/encryption-keys.js';
import { CA_FILES, NODE_FILES } from '../../adapters/credentials/file-names.js';
import { initCaDirectory } from '../../adapters/pki/ca-directory.js';
import { createKeyFile } from '../../adapters/pki/key-file.js';
import { explainWriteError, withLock, writeFiles } from '../../adapters/pki/secret-files.js';
import { formatAddress, isWildcard } from '../../config/address.js';
import { loadConfig } from '../../config/load.js';
import { usageFailure } from '../failure.js';
import { quoted } from '../output.js';
import { readSavedToken } from '../user/token-file.js';
import {
  BACKUP_ENV,
  backupVariablesOf,
  CERTS,
  CLUSTER_FILE,
  CONFIG,
  endpointOf,
  type Folder,
  hasContinuousBackups,
  hostOf,
  INSTALLED,
  readText,
  refusal,
  TOKEN,
} from './folder.js';
import { assertNotReverted, certify, deployDirectory, filesOf, readHistory } from './folder-files.js';
import { describeSharing, type Settings, sharedSettingsOf } from './shared-settings.js';

const NODES = 'nodes';
const CLIENT_ENV = 'client.env';
const KEY_FILES = ['data.key', 'backup.key'];
const PORTS = { rpc: 7447, peer: 7448, gossip: 7449, http: 8080 };
/** The configuration is for another machine, so this one's size must not limit it. */
const ANY_MACHINE = { memory: { usableBytes: 2 ** 44, isLimited: false }, cores: 1 };

export interface NodeName {
  readonly nodeId: string;
  readonly host: string;
}

export interface PrepareRequest {
  readonly nodes: readonly NodeName[];
  readonly backupTo: string | undefined;
  /** Undefined keeps the schedule of the backups. */
  readonly isContinuous?: boolean | undefined;
  /** Accepts secrets that a rotation has replaced. */
  readonly allowsOlder: boolean;
}

export interface Prepared {
  /** The secrets that are new. */
  readonly created: readonly string[];
  /** Renewals and warnings, as sentences. */
  readonly notes: readonly string[];
  readonly folders: readonly Folder[];
  readonly nodes: readonly {
    readonly nodeId: string;
    readonly dir: string;
    readonly endpoint: string;
    /** Null on the nodes that take no backups. */
    readonly backups: string | null;
    readonly continuous?: true;
  }[];
}

/** Works in the current directory. It validates the nodes and the existing keys before it creates anything. */
export const prepareFolders = (request: PrepareRequest): Promise<Prepared> =>
  withLock('.', () => prepare(request), '.prepare.lock').catch(explainWriteError(resolve('.')));

const prepare = async (request: PrepareRequest): Promise<Prepared> => {
  deployDirectory();
  const { planned, notes } = await planFolders(request);
  const folders = withSchedule(withBackups(planned, request.backupTo), request.isContinuous);
  const hasBackups = folders.some(({ backupEnv }) => backupEnv !== undefined);
  if (hasBackups && (await readSavedToken(TOKEN)) === undefined) {
    throw refusal(
      `Backups need ${TOKEN}`,
      `Once the cluster runs: norikv user add backup --admin --save-token ${TOKEN}`,
    );
  }
  await checkSecrets(folders);
  const histories = await Promise.all(folders.map(readHistory));
  if (!request.allowsOlder)
    for (const [at, folder] of folders.entries()) await assertNotReverted(folder, histories[at]!);

  const created: string[] = [];
  if (!existsSync(join(CERTS, NODE_FILES.ca))) {
    await initCaDirectory(CERTS);
    created.push(CERTS);
  }
  for (const name of KEY_FILES) if ((await createKeyFile(name)) !== undefined) created.push(name);
  for (const folder of folders) notes.push(...(await certify(folder, Date.now())));
  const nodeIds = folders.map(({ config }) => config.nodeId);
  const contents = await Promise.all(folders.map((folder, at) => filesOf(folder, histories[at]!, nodeIds)));
  await writeFiles([...contents.flatMap(({ files }) => files), [CLIENT_ENV, clientEnvOf(folders)]]);
  for (const { dir, config } of folders)
    if (!config.encryptionKeyFile) await rm(join(dir, 'data.key'), { force: true });
  const nodes = folders.map((folder) => ({
    nodeId: folder.config.nodeId,
    dir: folder.dir,
    endpoint: endpointOf(folder.config),
    backups: backupVariablesOf(folder).DEST ?? null,
    ...(hasContinuousBackups(folder) && { continuous: true as const }),
  }));
  return { created, notes: [...notes, ...contents.flatMap((each) => each.notes)], folders, nodes };
};

const folderOf = async (name: string, yaml: string): Promise<Folder> => {
  const dir = join(NODES, name);
  const path = join(dir, CONFIG);
  const { config } = await loadConfig({ flags: { config: path }, env: {}, readText: async () => yaml, ...ANY_MACHINE });
  if (config.nodeId !== name)
    throw refusal(`${path} has node-id ${config.nodeId}`, `Set it to ${name}, like its folder.`);
  if (isWildcard(hostOf(config))) throw refusal(`${path} has no address for clients`, 'Set rpc-advertise in it.');
  return { dir, yaml, config, backupEnv: await readText(join(dir, BACKUP_ENV)) };
};

const endpointsOf = (folders: readonly Folder[]): string => folders.map(({ config }) => endpointOf(config)).join();

/** Nodes that are added to existing folders can only join those. */
const planFolders = async ({ nodes }: PrepareRequest): Promise<{ planned: Folder[]; notes: string[] }> => {
  const upgrades: string[] = [];
  const folders: Folder[] = [];
  for (const name of existsSync(NODES) ? (await readdir(NODES)).sort() : []) {
    const yaml = await readText(join(NODES, name, CONFIG));
    if (yaml === undefined) continue;
    const current = withoutBootstrap(yaml);
    if (current !== yaml) upgrades.push(`Removed the setting bootstrap from ${join(NODES, name, CONFIG)}.`);
    // An initial member got this value once its cluster existed.
    if (/^bootstrap: *never/m.test(yaml) && /^expect:/m.test(yaml)) await appendFile(CLUSTER_FILE, '', { mode: 0o600 });
    folders.push(await folderOf(name, current));
  }
  if (folders.length + nodes.length === 0) {
    throw usageFailure(
      'this directory has no nodes yet; name them, as in `norikv prepare db1.internal db2.internal db3.internal`',
    );
  }
  const added = nodes.filter(({ nodeId, host }) => {
    const same = folders.find(
      ({ config }) => config.nodeId.toLowerCase() === nodeId.toLowerCase() || hostOf(config) === host,
    );
    if (same === undefined || (same.config.nodeId === nodeId && hostOf(same.config) === host))
      return same === undefined;
    throw refusal(
      `${same.dir} is already node ${same.config.nodeId} at ${hostOf(same.config)}`,
      `Edit the nodes' ${CONFIG}. Or, if no node was installed yet, delete ${NODES} and repeat the command.`,
    );
  });
  const isFirst = folders.length === 0;
  const peers = [
    ...folders.map(({ config }) => config.gossipAdvertise || formatAddress(config.gossipAddr)),
    ...added.map(({ host }) => formatAddress({ host, port: PORTS.gossip })),
  ];
  const initialOf = ({ config }: Folder): Settings =>
    settingsOf({ nodeId: config.nodeId, host: hostOf(config) }, peers, false);
  const shared = await sharedSettingsOf(added.length > 0 ? folders : [], initialOf);
  for (const node of added) {
    const yaml = stringify({ ...settingsOf(node, peers, isFirst), ...shared.settings }, { lineWidth: 0 });
    folders.push({ ...(await folderOf(node.nodeId, yaml)), dropIns: shared.dropIns });
  }
  const notes = [...upgrades, ...describeSharing(shared, added.map(({ nodeId }) => nodeId).join(', '))];
  return { planned: folders.sort((a, b) => (a.dir < b.dir ? -1 : 1)), notes };
};

const settingsOf = ({ nodeId, host }: NodeName, peers: readonly string[], isInitial: boolean): Settings => ({
  'node-id': nodeId,
  'data-dir': '/var/lib/norikv',
  ...Object.fromEntries(Object.entries(PORTS).map(([name, port]) => [`${name}-addr`, formatAddress({ host, port })])),
  ...(isInitial
    ? { join: peers, expect: peers.length }
    : { join: peers.filter((peer) => peer !== formatAddress({ host, port: PORTS.gossip })) }),
  'certs-dir': `${INSTALLED}/certs`,
  'encryption-key-file': `${INSTALLED}/data.key`,
});

/**
 * Releases up to 0.8.0 wrote the setting `bootstrap` into the folders. Without it and `expect`, they refuse a `join`
 * that lists the node itself, so that entry goes too, and the file also suits a node that is not upgraded yet.
 */
const withoutBootstrap = (yaml: string): string => {
  const rest = yaml.replace(/^bootstrap:.*\n?/m, '');
  if (rest === yaml || /^(expect|initial-members):/m.test(rest)) return rest;
  const own = /^gossip-addr: (.+)$/m.exec(rest)?.[1];
  return rest.replace(/^join:\n( {2}- .*\n){2,}/m, (list) => list.replace(`  - ${own}\n`, ''));
};

/** Replaces the line that begins with `start`, or appends one. */
const withLine = (text: string, start: string, rest: string): string => {
  const line = new RegExp(`^${start}.*`, 'm');
  return line.test(text) ? text.replace(line, start + rest) : `${text.trimEnd()}\n${start}${rest}\n`;
};

const withBackups = (folders: readonly Folder[], dest: string | undefined): readonly Folder[] => {
  if (dest === undefined) return folders;
  const chosen = folders.find(({ backupEnv }) => backupEnv !== undefined) ?? folders[0]!;
  const initial = [
    `NORIKV_ENDPOINTS=${endpointsOf(folders)}`,
    `NORIKV_CERTS_DIR=${INSTALLED}/certs`,
    `NORIKV_TOKEN_FILE=${INSTALLED}/${TOKEN}`,
    `NORIKV_BACKUP_ENCRYPTION_KEY_FILE=${INSTALLED}/backup.key`,
  ];
  const backupEnv = withLine(chosen.backupEnv ?? initial.join('\n'), 'DEST=', dest);
  return folders.map((folder) => (folder === chosen ? { ...folder, backupEnv } : folder));
};

const withSchedule = (folders: readonly Folder[], isContinuous: boolean | undefined): readonly Folder[] => {
  if (isContinuous === undefined) return folders;
  if (isContinuous && folders.every(({ backupEnv }) => backupEnv === undefined)) {
    throw usageFailure('--continuous needs a destination; add --backup-to DEST');
  }
  return folders.map((folder) => ({
    ...folder,
    backupEnv: folder.backupEnv && withLine(folder.backupEnv, 'CONTINUOUS=', String(isContinuous)),
  }));
};

/** A secret that has gone is not created again, and a folder's copy, which may be the last, is not overwritten. */
const checkSecrets = async (folders: readonly Folder[]): Promise<void> => {
  const isRepeated = existsSync(CLIENT_ENV) || folders.some(({ dir }) => existsSync(join(dir, CERTS)));
  const lost = [join(CERTS, NODE_FILES.ca), ...KEY_FILES].find((path) => isRepeated && !existsSync(path));
  if (lost !== undefined) {
    throw refusal(`${lost} is missing`, 'Restore it from your stored copy. For another cluster, use a new directory.');
  }
  for (const name of KEY_FILES.filter(existsSync)) {
    const keys = (await loadEncryptionKeys({ file: name }))!;
    for (const copy of folders.map(({ dir }) => join(dir, name)).filter(existsSync)) {
      // While encryption is being turned off, the newest key follows the word plaintext.
      const id = (await loadEncryptionKeys({ file: copy }))!.keys[0]?.id;
      if (id === undefined || keys.find(id) !== undefined) continue;
      throw refusal(
        `${name} lacks key ${id}, which is the newest key of ${copy}`,
        `If ${name} was overwritten, run \`norikv key add ${name} --from ${copy}\`. If you dropped that key, delete ${copy}.`,
      );
    }
  }
};

const clientEnvOf = (folders: readonly Folder[]): string =>
  [
    `export NORIKV_ENDPOINTS=${quoted(endpointsOf(folders))}`,
    `export NORIKV_CERTS_DIR=${quoted(resolve(CERTS))}`,
    `export NORIKV_TOKEN_FILE=${quoted(resolve(CERTS, CA_FILES.rootToken))}`,
    '',
  ].join('\n');
