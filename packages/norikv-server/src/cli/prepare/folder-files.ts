// The files in a node's folder: its certificate, the copies of the secrets, the units and the scripts.
import { existsSync } from 'node:fs';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { notAfterMs } from '../../adapters/credentials/certificate-chain.js';
import { NODE_FILES } from '../../adapters/credentials/file-names.js';
import { parseCertificates } from '../../adapters/credentials/pem.js';
import { coversHost } from '../../adapters/net/covers-host.js';
import {
  describeNodeCertificate,
  LOOPBACK_HOSTS,
  readRequired,
  SHARED_FILES,
  writeNodeDirectory,
} from '../../adapters/pki/ca-directory.js';
import type { Files } from '../../adapters/pki/secret-files.js';
import { expiryNoticeMs } from '../../core/health/checks/state-checks.js';
import {
  BACKUP_ENV,
  CERTS,
  CONFIG,
  type Folder,
  hasContinuousBackups,
  hostOf,
  readText,
  refusal,
  TOKEN,
} from './folder.js';
import { digestOf, History } from './history.js';

const HISTORY = 'history';
const RELEASED_UNITS = 'released-units.sha256';
const SCRIPTS = { 'install.sh': 'install-node.sh', 'common.sh': 'node-common.sh', [RELEASED_UNITS]: RELEASED_UNITS };
/** The files that each run copies into a folder. */
const COPIES = [...Object.values(NODE_FILES).map((name) => `${CERTS}/${name}`), 'data.key', 'backup.key', TOKEN];

/** The places are relative to dist/ of the archive, and of a clone. */
export const deployDirectory = (): URL => {
  const places = ['../deploy/', '../../../deploy/', '../../../../../deploy/'].map((at) => new URL(at, import.meta.url));
  const found = places.find((place) => existsSync(new URL('install-node.sh', place)));
  if (found !== undefined) return found;
  throw refusal('This installation has no systemd units', 'Use the norikv command of the archive, or of a clone.');
};

/** It also has the copies that are in the folder now, which a release without a history may have put there. */
export const readHistory = async ({ dir }: Folder): Promise<History> => {
  const history = new History(await readText(join(dir, HISTORY)), join(dir, HISTORY));
  for (const name of COPIES.filter((each) => existsSync(join(dir, each)))) {
    const content = await readFile(join(dir, name));
    if (!history.has(name, content)) history.record(name, content);
  }
  return history;
};

/** Refuses a `certs` that was put back from before a rotation, in a directory whose folders are current. */
export const assertNotReverted = async ({ config }: Folder, history: History): Promise<void> => {
  for (const name of Object.keys(SHARED_FILES)) {
    const path = join(CERTS, config.nodeId, name);
    if (!existsSync(path) || !history.isSuperseded(`${CERTS}/${name}`, await readFile(path))) continue;
    throw refusal(
      `${path} is an earlier version, which a rotation has replaced`,
      `Put the current ${CERTS} back. If that is lost, --allow-older revives the earlier secrets.`,
    );
  }
};

/** Issues a certificate that names the node's host, and renews one that the node would report. Returns notes. */
export const certify = async ({ config }: Folder, nowMs: number): Promise<string[]> => {
  const { nodeId } = config;
  const dir = join(CERTS, nodeId);
  const [leaf] = existsSync(join(dir, NODE_FILES.cert))
    ? parseCertificates(await readRequired(dir, NODE_FILES.cert))
    : [];
  if (leaf === undefined || !coversHost(leaf, hostOf(config))) {
    const hosts = leaf === undefined ? [] : (await describeNodeCertificate(dir)).hosts;
    await writeNodeDirectory(CERTS, nodeId, { hosts: [...new Set([hostOf(config), ...hosts, ...LOOPBACK_HOSTS])] });
    return [];
  }
  const endMs = notAfterMs(leaf);
  if (endMs - nowMs > expiryNoticeMs(endMs - Date.parse(leaf.validFrom))) return [];
  const ending = `${endMs < nowMs ? 'expired' : 'expires'} on ${new Date(endMs).toISOString().slice(0, 10)}`;
  const ca = parseCertificates(await readRequired(dir, NODE_FILES.ca)).find((each) => leaf.verify(each.publicKey));
  // A certificate ends no later than its CA.
  const isCaEnding = ca !== undefined && notAfterMs(ca) <= Math.max(endMs, nowMs);
  if (!isCaEnding && existsSync(join(CERTS, 'ca.key'))) {
    await writeNodeDirectory(CERTS, nodeId);
    return [`Renewed the certificate of ${nodeId}, which ${ending}.`];
  }
  const advice = isCaEnding
    ? 'Its CA ends too: replace that with `norikv cert rotate ca`.'
    : `Renew it at your CA, and put it into ${dir}.`;
  if (endMs < nowMs) throw refusal(`The certificate of ${nodeId} ${ending}`, advice);
  return [`WARNING: The certificate of ${nodeId} ${ending}. ${advice}`];
};

/** The drop-ins of a folder's units, such as `norikv.service.d/limits.conf`. */
export const dropInsOf = async (dir: string): Promise<string[]> => {
  const names = existsSync(dir) ? await readdir(dir, { recursive: true }) : [];
  return names.filter((name) => /^norikv[\w.-]*\.d\/[\w.@-]+\.conf$/.test(name)).sort();
};

/** Records the files in `history`. @param nodeIds of all folders */
export const filesOf = async (
  folder: Folder,
  history: History,
  nodeIds: readonly string[],
): Promise<{ readonly files: Files; readonly notes: readonly string[] }> => {
  const { dir, yaml, config, backupEnv, dropIns } = folder;
  const shipped = (name: string): Promise<string> => readFile(new URL(name, deployDirectory()), 'utf8');
  const files: Record<string, string | Uint8Array> = { [CONFIG]: yaml, ...dropIns };
  for (const name of Object.values(NODE_FILES)) {
    files[`${CERTS}/${name}`] = (await readRequired(join(CERTS, config.nodeId), name)).text;
  }
  if (config.encryptionKeyFile) files['data.key'] = await readFile('data.key');
  const units = ['norikv.service'];
  if (backupEnv !== undefined) {
    files[BACKUP_ENV] = backupEnv;
    for (const name of ['backup.key', TOKEN]) files[name] = await readFile(name);
    units.push('norikv-backup.service', 'norikv-backup.timer');
    if (hasContinuousBackups(folder)) units.push('norikv-continuous-backup.service');
  }
  const notes: string[] = [];
  const released = await shipped(RELEASED_UNITS);
  for (const name of units) {
    const own = await readText(join(dir, name));
    const current = await shipped(name);
    history.record(`shipped/${name}`, current);
    const isEdited = own !== undefined && !released.includes(digestOf(own)) && !history.has(`shipped/${name}`, own);
    files[name] = isEdited ? own : current;
    if (!isEdited) continue;
    notes.push(
      `WARNING: ${join(dir, name)} was edited, so upgrades do not renew it. Move your changes into ` +
        `${join(dir, name)}.d/NAME.conf, and delete it.`,
    );
  }
  for (const name of await dropInsOf(dir)) files[name] = (await readText(join(dir, name)))!;
  for (const [name, content] of Object.entries(files)) history.record(name, content);
  history.record('nodes', nodeIds.join());
  // The history comes first, so that it knows every file even after an interrupted run.
  const all: typeof files = { [HISTORY]: String(history), 'node-id': `${config.nodeId}\n`, ...files };
  for (const [name, source] of Object.entries(SCRIPTS)) all[name] = await shipped(source);
  return { files: Object.entries(all).map(([name, content]) => [join(dir, name), content]), notes };
};
