// A node's folder in the directory of `norikv prepare`.
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { formatAddress, parseAddress } from '../../config/address.js';
import type { NodeConfig } from '../../config/node-config.js';
import { decodeText } from '../../config/text.js';
import { CommandFailure } from '../failure.js';

export const CERTS = 'certs';
export const TOKEN = 'backup.token';
export const CONFIG = 'norikv.yaml';
export const BACKUP_ENV = 'norikv-backup.env';
/** Has the ID of the cluster that last served on the directory's machines. Empty if that is unknown. */
export const CLUSTER_FILE = 'cluster-id';
/** Exists from the first installation until the cluster serves, so that an interrupted `norikv deploy` resumes. */
export const PENDING_FILE = '.init-pending';
/** Where a machine keeps its secrets. */
export const INSTALLED = '/etc/norikv';

export interface Folder {
  readonly dir: string;
  readonly yaml: string;
  readonly config: NodeConfig;
  /** Only one node takes backups. */
  readonly backupEnv: string | undefined;
  /** The drop-ins to create in a new folder, by path. */
  readonly dropIns?: Readonly<Record<string, string>>;
}

export const refusal = (problem: string, advice: string): CommandFailure =>
  new CommandFailure('FAILED_PRECONDITION', `${problem}. Nothing was changed. ${advice}`);

/** systemd and the install script read these files, and accept no Windows line endings. */
export const readText = async (path: string): Promise<string | undefined> => {
  if (!existsSync(path)) return undefined;
  const text = decodeText(await readFile(path));
  if (text === undefined) throw refusal(`${path} is not UTF-8 text`, 'Save it as UTF-8.');
  return text.replace(/\r\n?/g, '\n');
};

export const endpointOf = ({ rpcAdvertise, rpcAddr }: NodeConfig): string => rpcAdvertise || formatAddress(rpcAddr);

export const hostOf = (config: NodeConfig): string => parseAddress(endpointOf(config))!.host;

/** The variables of the backup job, as systemd reads them. */
export const backupVariablesOf = ({ backupEnv = '' }: Folder): Record<string, string> =>
  Object.fromEntries(
    Array.from(backupEnv.matchAll(/^[ \t]*([A-Za-z_]\w*)=(["']?)(.*)\2[ \t]*$/gm), ([, name, , value]) => [
      name,
      value!.trim(),
    ]),
  );

export const hasContinuousBackups = (folder: Folder): boolean => backupVariablesOf(folder).CONTINUOUS === 'true';
