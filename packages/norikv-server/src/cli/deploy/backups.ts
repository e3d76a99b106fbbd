// The backups of a prepared directory, and the commands that use them on its machines.
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { backupVariablesOf, type Folder, INSTALLED, refusal, TOKEN } from '../prepare/folder.js';
import { type Fleet, ROOT_TOKEN } from './fleet.js';
import type { Machine } from './machine.js';

export const backupFolderOf = (folders: readonly Folder[]): Folder | undefined =>
  folders.find(({ backupEnv }) => backupEnv !== undefined);

/** The variables of the nightly job, with the secrets of the current directory in place of the installed ones. */
export const localBackupVariables = (folders: readonly Folder[]): Record<string, string> => {
  const job = backupFolderOf(folders);
  const variables = job ? backupVariablesOf(job) : { NORIKV_BACKUP_ENCRYPTION_KEY_FILE: 'backup.key' };
  const local = (value: string): string => (value === `${INSTALLED}/backup.key` ? 'backup.key' : value);
  return Object.fromEntries(Object.entries(variables).map(([name, value]) => [name, local(value)]));
};

export const noBackupJob = (): Error =>
  refusal('This directory has no nightly backups', 'Name the backups with --from, or use a newer copy of it.');

/** Gives every machine the job's secrets for the time of the command, so that none needs an installed folder. */
export class Backups {
  readonly #fleet: Fleet;
  /** The machine of the nightly job. */
  readonly job: Machine | undefined;
  /** Where that job writes. */
  readonly destination: string | undefined;

  constructor(fleet: Fleet) {
    const folder = backupFolderOf(fleet.folders);
    this.#fleet = fleet;
    this.job = fleet.machines.find((machine) => machine.folder === folder);
    this.destination = folder && backupVariablesOf(folder).DEST;
    if (folder === undefined || this.job !== undefined) return;
    throw fleet.failure(
      `${folder.config.nodeId} is left out, but takes the nightly backups`,
      `Move ${folder.dir}/norikv-backup.env into the folder of another node.`,
    );
  }

  /** The machine that reads and writes the destination for all. */
  get main(): Machine {
    return this.job ?? this.#fleet.machines[0]!;
  }

  async copySecrets(): Promise<void> {
    const { folders, machines, session } = this.#fleet;
    const hasTls = (await session.credentials()).tls !== false;
    const variables = {
      ...localBackupVariables(folders),
      NORIKV_ENDPOINTS: session.endpoints.join(),
      ...(hasTls && { NORIKV_CERTS_DIR: 'node/certs', NORIKV_TOKEN_FILE: TOKEN }),
    };
    const lines = Object.entries(variables).map(([name, value]) => `${name}=${value}\n`);
    const files = { 'backup.env': lines.join(''), 'backup.key': await readFile('backup.key') };
    const token = { [TOKEN]: await readFile(existsSync(TOKEN) ? TOKEN : ROOT_TOKEN) };
    await this.#fleet.each(machines, (each) => each.shell.put({ ...files, ...(each === this.main && token) }));
  }

  /** Runs norikv with the job's variables, and returns its JSON. ./norikv.yaml has the node's settings. */
  async run<T>(machine: Machine, ...words: readonly string[]): Promise<T> {
    return JSON.parse(await machine.run('with_backups', '--output', 'json', ...words));
  }
}
