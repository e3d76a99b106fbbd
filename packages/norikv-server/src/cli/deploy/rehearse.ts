// norikv rehearse: shows that this directory and the backups are enough to bring the data back. It changes no machine.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Credentials, NoriClient } from 'norikv-client';
import { loadEncryptionKeys } from '../../adapters/credentials/encryption-keys.js';
import { CA_FILES, NODE_FILES } from '../../adapters/credentials/file-names.js';
import { initCaDirectory, writeNodeDirectory } from '../../adapters/pki/ca-directory.js';
import { createKeyFile } from '../../adapters/pki/key-file.js';
import { withLock } from '../../adapters/pki/secret-files.js';
import { loadConfig } from '../../config/load.js';
import { startNode } from '../../node.js';
import { silentLogger } from '../../ports/logger.js';
import { callAdmin, readView } from '../admin.js';
import { CommandFailure, EXIT } from '../failure.js';
import { assertComplete } from '../key/needed-keys.js';
import { exitEarly, withExitCleanup, writeError, writeOut } from '../output.js';
import type { Folder } from '../prepare/folder.js';
import type { SessionOptions } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { formatDuration } from '../units.js';
import { backupFolderOf, localBackupVariables, noBackupJob } from './backups.js';
import { type Fleet, type FleetOptions, idsOf, readFolders, say, sessionOf, withFleet } from './fleet.js';
import { runOwnCommand } from './own-command.js';

/** In the current directory, because /tmp is often too small for the data. */
const WORK_DIR = '.rehearsal';
const [COPY, DATA, KEY, CERTS] = ['backups', 'data', 'data.key', 'certs'].map((name) => join(WORK_DIR, name)) as [
  string,
  string,
  string,
  string,
];
const NODE_ID = 'rehearsal';

export interface RehearsalRequest {
  readonly from?: string;
  readonly get?: string;
}

export const rehearse = (options: FleetOptions, request: RehearsalRequest): Promise<void> => {
  const stop = new AbortController();
  const cleanUp = (): Promise<void> => rm(WORK_DIR, { recursive: true, force: true, maxRetries: 5 });
  const run = async (): Promise<void> => {
    void new StopSignal().received.then(() => {
      stop.abort();
      exitEarly(EXIT.failed);
    });
    await cleanUp();
    await withExitCleanup(cleanUp, () => runSteps(options, request, stop.signal)).finally(cleanUp);
  };
  return withLock('.', run, '.rehearsal.lock');
};

const runSteps = async (options: FleetOptions, request: RehearsalRequest, signal: AbortSignal): Promise<void> => {
  const { folders, from } =
    request.from === undefined
      ? await withFleet(options, (fleet) => visitMachines(fleet, signal))
      : { folders: await readFolders(options), from: request.from };
  if (request.from !== undefined) await checkSecrets(folders, sessionOf(folders));
  const variables = localBackupVariables(folders);
  await mkdir(WORK_DIR, { recursive: true, mode: 0o700 });
  await createKeyFile(KEY);
  await say('Restoring the latest backup into a temporary node, which cannot disturb the cluster.');
  const startMs = performance.now();
  const flags = [`--node-id=${NODE_ID}`, `--data-dir=${DATA}`, `--data-encryption-key-file=${KEY}`, '--output=json'];
  const mode = ['--copy', '--users-at=latest'];
  const { backup, time } = JSON.parse(await runOwnCommand(['restore', from, ...mode, ...flags], variables, signal));
  const age = formatDuration(Math.max(0, Date.now() - Date.parse(time)));
  await say(`Restored backup ${backup} of ${time} (${age} ago) in ${formatDuration(performance.now() - startMs)}.`);
  await readCopy(request.get);
  await runOwnCommand(['verify', from], variables, signal).catch(({ message }: Error) => {
    writeError(`WARNING: Not all earlier backups can be restored. ${message}`);
  });
  await say(`OK This directory restores backup ${backup}.`);
};

/** Returns where this machine can read the backups. */
const visitMachines = async (
  fleet: Fleet,
  signal: AbortSignal,
): Promise<{ folders: readonly Folder[]; from: string }> => {
  const { folders, machines } = fleet;
  const { DEST: destination } = localBackupVariables(folders);
  await say(`Checking that this directory is as new as ${idsOf(machines)}.`);
  await fleet.each(machines, (machine) => machine.check(['--no-program']));
  if (destination === undefined) throw noBackupJob();
  await checkSecrets(folders, fleet.session);
  if (!destination.startsWith('/')) return { folders, from: destination };
  const job = machines.find(({ folder }) => folder === backupFolderOf(folders)) ?? machines[0]!;
  await say(`Copying ${destination} from ${job.id}.`);
  await mkdir(COPY, { recursive: true, mode: 0o700 });
  const { tar, ended } = await fleet.ssh.readDirectory(job.host, destination);
  const local = spawn('tar', ['-C', COPY, '-xf', '-'], { stdio: ['pipe', 'ignore', 'inherit'], signal });
  tar.pipe(local.stdin.on('error', () => tar.destroy()));
  const [[localCode], { code, stderr }] = await Promise.all([once(local, 'close'), ended]);
  // GNU tar exits with 1 if a running backup has changed a file. The restore finds out whether that matters.
  if (localCode !== 0 || (code !== 0 && code !== 1))
    throw fleet.failure(`Cannot copy the backups: ${stderr || 'see above'}`);
  return { folders, from: COPY };
};

const checkSecrets = async (folders: readonly Folder[], cluster: SessionOptions): Promise<void> => {
  await say('Checking its CA certificate, root token and data key against the cluster.');
  await readView(cluster);
  if (!folders.some(({ config }) => config.encryptionKeyFile)) return;
  const keys = (await loadEncryptionKeys({ file: 'data.key' }))!;
  if (keys.current !== undefined) await assertComplete({ cluster, backups: [], dataDirs: [] }, 'data.key', keys);
};

/** Starts the restored node with a CA of its own, on free loopback ports. */
const readCopy = async (key: string | undefined): Promise<void> => {
  await initCaDirectory(CERTS);
  const flags = {
    'node-id': NODE_ID,
    'data-dir': DATA,
    'encryption-key-file': KEY,
    'ballast-mb': '0',
    'certs-dir': await writeNodeDirectory(CERTS, NODE_ID),
    'rpc-addr': '127.0.0.1:0',
    'http-addr': '127.0.0.1:0',
  };
  const { config } = await loadConfig({ flags, env: {}, readText: async () => '' });
  const node = await startNode(config, { logger: silentLogger });
  try {
    const connection = { endpoints: [node.rpcAddress], tls: { caFile: join(CERTS, NODE_FILES.ca) } };
    const client = await NoriClient.connect({ ...connection, tokenFile: join(CERTS, CA_FILES.rootToken) });
    try {
      await say(`Keys in the backup: ${await client.count({})}`);
      const entry = key === undefined ? undefined : await client.get(key);
      if (entry) await writeOut(Buffer.concat([entry.value, Buffer.from('\n')]));
      else if (key !== undefined) {
        throw new CommandFailure('NOT_FOUND', `The backup has no key ${JSON.stringify(key)}.`, EXIT.notFound);
      }
    } finally {
      await client.close();
    }
    await checkTokens(connection);
  } finally {
    await node.stop('the rehearsal is over');
  }
};

/** A restore brings back the users of the latest backup, so a newer token would stop working. */
const checkTokens = async (connection: { endpoints: string[]; tls: { caFile: string } }): Promise<void> => {
  const { endpoints } = connection;
  for (const tokenFile of (await readdir('.')).filter((name) => name.endsWith('.token'))) {
    const credentials = async () => new Credentials({ ...connection, tokenFile }, {});
    const session = { endpoints, output: 'plain', timeoutMs: 10_000, credentials } as const;
    await callAdmin(session, endpoints[0]!, (admin) => admin.status({})).catch(({ message }: Error) => {
      writeError(`WARNING: ${tokenFile} would not work after a restore of this backup. ${message}`);
    });
  }
};
