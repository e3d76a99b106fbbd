// The directory of `norikv prepare`:
//
//   certs/, data.key, backup.key    the secrets, as `norikv cert` and `norikv key` manage them; created only once
//   backup.token                    from `norikv user add`, once the cluster runs
//   client.env                      the variables that connect the CLI as root
//   nodes/ID/                       what deploy/install-node.sh installs on one machine
//
// In a node's folder, norikv.yaml, norikv-backup.env and the units belong to the operator once they exist. Everything
// else there is a copy, which each run renews.
import { existsSync } from 'node:fs';
import { readdir, readFile, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { stringify } from 'yaml';
import { loadEncryptionKeys } from '../../adapters/credentials/encryption-keys.js';
import { CA_FILES, NODE_FILES } from '../../adapters/credentials/file-names.js';
import {
  describeNodeCertificate,
  initCaDirectory,
  LOOPBACK_HOSTS,
  readRequired,
  writeNodeDirectory,
} from '../../adapters/pki/ca-directory.js';
import { createKeyFile } from '../../adapters/pki/key-file.js';
import { explainWriteError, type Files, withLock, writeFiles } from '../../adapters/pki/secret-files.js';
import { formatAddress, isWildcard, parseAddress } from '../../config/address.js';
import { loadConfig } from '../../config/load.js';
import type { NodeConfig } from '../../config/node-config.js';
import { decodeText } from '../../config/text.js';
import { CommandFailure, usageFailure } from '../failure.js';
import { quoted } from '../output.js';
import { readSavedToken } from '../user/token-file.js';

const [CERTS, NODES, CLIENT_ENV, TOKEN] = ['certs', 'nodes', 'client.env', 'backup.token'];
const [CONFIG, BACKUP_ENV] = ['norikv.yaml', 'norikv-backup.env'];
const KEY_FILES = ['data.key', 'backup.key'];
const INSTALLED = '/etc/norikv';
const PORTS = { rpc: 7447, peer: 7448, gossip: 7449, http: 8080 };
/** The configuration is for another machine, so this one's size must not limit it. */
const ANY_MACHINE = { memory: { usableBytes: 2 ** 44, isLimited: false }, cores: 1 };

export interface NodeName {
  readonly nodeId: string;
  readonly host: string;
}

export interface PrepareRequest {
  readonly nodes: readonly NodeName[];
  readonly bootstrap: 'allow' | 'never' | undefined;
  readonly backupTo: string | undefined;
}

export interface Prepared {
  /** The secrets that are new. */
  readonly created: readonly string[];
  readonly nodes: readonly {
    readonly nodeId: string;
    readonly dir: string;
    readonly endpoint: string;
    readonly bootstrap: string;
    /** Null on the nodes that take no backups. */
    readonly backups: string | null;
  }[];
}

interface Folder {
  readonly dir: string;
  readonly yaml: string;
  readonly config: NodeConfig;
  /** Only one node takes backups. */
  readonly backupEnv: string | undefined;
}

const refusal = (problem: string, advice: string): CommandFailure =>
  new CommandFailure('FAILED_PRECONDITION', `${problem}. Nothing was changed. ${advice}`);

/** Works in the current directory. It validates the nodes and the existing keys before it creates anything. */
export const prepareFolders = (request: PrepareRequest): Promise<Prepared> =>
  withLock('.', () => prepare(request), '.prepare.lock').catch(explainWriteError(resolve('.')));

const prepare = async (request: PrepareRequest): Promise<Prepared> => {
  const deploy = deployDirectory();
  const folders = withBackups(await planFolders(request), request.backupTo);
  const hasBackups = folders.some(({ backupEnv }) => backupEnv !== undefined);
  if (hasBackups && (await readSavedToken(TOKEN)) === undefined) {
    throw refusal(
      `Backups need ${TOKEN}`,
      `Once the cluster runs: norikv user add backup --admin --save-token ${TOKEN}`,
    );
  }
  await checkSecrets(folders);

  const created: string[] = [];
  if (!existsSync(join(CERTS, NODE_FILES.ca))) {
    await initCaDirectory(CERTS);
    created.push(CERTS);
  }
  for (const name of KEY_FILES) if ((await createKeyFile(name)) !== undefined) created.push(name);
  for (const folder of folders) await certify(folder.config);
  const files = await Promise.all(folders.map((folder) => filesOf(folder, deploy)));
  await writeFiles([...files.flat(), [CLIENT_ENV, clientEnvOf(folders)]]);
  for (const { dir, config } of folders)
    if (!config.encryptionKeyFile) await rm(join(dir, 'data.key'), { force: true });
  const nodes = folders.map(({ dir, config, backupEnv = '' }) => ({
    nodeId: config.nodeId,
    dir,
    endpoint: endpointOf(config),
    bootstrap: config.bootstrap ?? 'allow',
    backups: /^DEST=(.*)/m.exec(backupEnv)?.[1] ?? null,
  }));
  return { created, nodes };
};

/** The places are relative to dist/ of the archive, and of a clone. */
const deployDirectory = (): URL => {
  const places = ['../deploy/', '../../../deploy/'].map((place) => new URL(place, import.meta.url));
  const found = places.find((place) => existsSync(new URL('install-node.sh', place)));
  if (found !== undefined) return found;
  throw refusal('This installation has no systemd units', 'Use the norikv command of the archive, or of a clone.');
};

/** systemd and the install script read these files, and accept neither UTF-16 nor Windows line endings. */
const readText = async (path: string): Promise<string | undefined> =>
  existsSync(path) ? decodeText(await readFile(path)).replace(/\r\n?/g, '\n') : undefined;

const folderOf = async (name: string, yaml: string): Promise<Folder> => {
  const dir = join(NODES, name);
  const path = join(dir, CONFIG);
  const { config } = await loadConfig({ flags: { config: path }, env: {}, readText: async () => yaml, ...ANY_MACHINE });
  if (config.nodeId !== name)
    throw refusal(`${path} has node-id ${config.nodeId}`, `Set it to ${name}, like its folder.`);
  if (isWildcard(hostOf(config))) throw refusal(`${path} has no address for clients`, 'Set rpc-advertise in it.');
  return { dir, yaml, config, backupEnv: await readText(join(dir, BACKUP_ENV)) };
};

const endpointOf = ({ rpcAdvertise, rpcAddr }: NodeConfig): string => rpcAdvertise || formatAddress(rpcAddr);

const endpointsOf = (folders: readonly Folder[]): string => folders.map(({ config }) => endpointOf(config)).join();

const hostOf = (config: NodeConfig): string => parseAddress(endpointOf(config))!.host;

/** Nodes that are added to existing folders can only join those. */
const planFolders = async ({ nodes, bootstrap }: PrepareRequest): Promise<Folder[]> => {
  const withMode = (yaml: string): string => (bootstrap ? withLine(yaml, 'bootstrap:', ` ${bootstrap}`) : yaml);
  const folders: Folder[] = [];
  for (const name of existsSync(NODES) ? (await readdir(NODES)).sort() : []) {
    const yaml = await readText(join(NODES, name, CONFIG));
    if (yaml !== undefined) folders.push(await folderOf(name, withMode(yaml)));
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
  for (const node of added) folders.push(await folderOf(node.nodeId, withMode(configOf(node, peers, isFirst))));
  return folders.sort((a, b) => (a.dir < b.dir ? -1 : 1));
};

const configOf = ({ nodeId, host }: NodeName, peers: readonly string[], isInitial: boolean): string =>
  stringify({
    'node-id': nodeId,
    'data-dir': '/var/lib/norikv',
    ...Object.fromEntries(Object.entries(PORTS).map(([name, port]) => [`${name}-addr`, formatAddress({ host, port })])),
    join: peers,
    ...(isInitial ? { expect: peers.length } : { bootstrap: 'never' }),
    'certs-dir': `${INSTALLED}/certs`,
    'encryption-key-file': `${INSTALLED}/data.key`,
  });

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

/** Keeps a certificate that names the node's host. `norikv cert node` renews it. */
const certify = async (config: NodeConfig): Promise<void> => {
  const dir = join(CERTS, config.nodeId);
  const hosts = existsSync(join(dir, NODE_FILES.cert)) ? (await describeNodeCertificate(dir)).hosts : [];
  if (hosts.includes(hostOf(config))) return;
  await writeNodeDirectory(CERTS, config.nodeId, {
    hosts: [...new Set([hostOf(config), ...hosts, ...LOOPBACK_HOSTS])],
  });
};

const filesOf = async ({ dir, yaml, config, backupEnv }: Folder, deploy: URL): Promise<Files> => {
  const files: Record<string, string | Uint8Array> = { 'node-id': `${config.nodeId}\n`, [CONFIG]: yaml };
  for (const name of Object.values(NODE_FILES)) {
    files[join(CERTS, name)] = (await readRequired(join(CERTS, config.nodeId), name)).text;
  }
  if (config.encryptionKeyFile) files['data.key'] = await readFile('data.key');
  const units = ['norikv.service'];
  if (backupEnv !== undefined) {
    files[BACKUP_ENV] = backupEnv;
    for (const name of ['backup.key', TOKEN]) files[name] = await readFile(name);
    units.push('norikv-backup.service', 'norikv-backup.timer');
  }
  for (const name of units) files[name] = (await readText(join(dir, name))) ?? (await readFile(new URL(name, deploy)));
  files['install.sh'] = await readFile(new URL('install-node.sh', deploy));
  return Object.entries(files).map(([name, content]) => [join(dir, name), content]);
};

const clientEnvOf = (folders: readonly Folder[]): string =>
  [
    `export NORIKV_ENDPOINTS=${quoted(endpointsOf(folders))}`,
    `export NORIKV_CERTS_DIR=${quoted(resolve(CERTS))}`,
    `export NORIKV_TOKEN_FILE=${quoted(resolve(CERTS, CA_FILES.rootToken))}`,
    '',
  ].join('\n');
