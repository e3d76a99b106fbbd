// One machine of a prepared directory, as deploy/node-steps.sh presents it.
import { readdir, readFile, stat } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { type Folder, hostOf } from '../prepare/folder.js';
import { deployDirectory } from '../prepare/folder-files.js';
import type { Archive } from './archive.js';
import { RootShell, type Ssh } from './root-shell.js';

/** What `survey` prints. An empty value means that the machine has no such thing. */
export interface MachineState {
  /** Of the installed norikv. */
  readonly version: string;
  /** The SHA-256 of the archive that `norikv deploy` has installed. */
  readonly archive: string;
  /** The ID of the node that has been installed here before. */
  readonly installed: string;
  readonly service: 'serving' | 'starting' | 'stopped';
  /** The ID of the cluster in the data directory. */
  readonly cluster: string;
  /** One of the node's files in the data directory, which may have lost its identity. */
  readonly files: string;
  /** The restore that has begun here, as JSON. */
  readonly restore: string;
  /** The ID of the cluster whose share has been restored beside the node's data. */
  readonly staged: string;
  readonly lastBackup: string;
  /** The ID of the cluster that the node was stopped for. */
  readonly target: string;
  /** The names of the folders with replaced data, oldest first and separated by spaces. */
  readonly replaced: string;
}

export type Shell = Pick<RootShell, 'put' | 'run' | 'close'>;

export class Machine {
  readonly id: string;
  readonly host: string;
  readonly dataDir: string;
  /** As of the last {@link Machine.survey}. */
  state!: MachineState;

  constructor(
    readonly folder: Folder,
    readonly shell: Shell,
  ) {
    this.id = folder.config.nodeId;
    this.host = hostOf(folder.config);
    this.dataDir = posix.resolve('/var/lib/norikv', folder.config.dataDir);
  }

  /** Connects, and copies the folder into a temporary directory. @throws CommandFailure */
  static async open(ssh: Ssh, folder: Folder): Promise<Machine> {
    const files: Record<string, Uint8Array> = {};
    for (const name of await readdir(folder.dir, { recursive: true })) {
      const path = join(folder.dir, name);
      if ((await stat(path)).isFile()) files[`node/${name}`] = await readFile(path);
    }
    files['steps.sh'] = await readFile(new URL('node-steps.sh', deployDirectory()));
    const machine = new Machine(folder, await RootShell.open(ssh, hostOf(folder.config)));
    await machine.shell.put(files);
    return machine;
  }

  async run(...words: readonly string[]): Promise<string> {
    return (await this.shell.run(...words)).stdout;
  }

  async survey(): Promise<void> {
    const lines = (await this.run('survey', this.dataDir)).split('\n');
    this.state = Object.fromEntries(lines.map((line) => line.split(/=(.*)/, 2)));
  }

  /** Returns the files that would change, and warnings. @param flags of install.sh */
  async check(flags: readonly string[]): Promise<{ changes: string[]; warnings: string }> {
    const { stdout, stderr } = await this.shell.run('install_folder', '--check', ...flags);
    return { changes: Array.from(stdout.matchAll(/^Would change (.*)/gm), ([, path]) => path!), warnings: stderr };
  }

  lacks(archive: Archive): boolean {
    return this.state.archive !== archive.digest || this.state.version !== archive.version;
  }

  async installArchive({ bytes, digest, version }: Archive): Promise<void> {
    await this.shell.put({ 'norikv.tgz': bytes });
    await this.run('install_archive');
    this.state = { ...this.state, archive: digest, version };
  }
}
