// The validation of a start, for a node that may never have run. `StartDryRun` does the same inside a running node.
import { lookup } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { access, constants } from 'node:fs/promises';
import { createServer } from 'node:net';
import { dirname, resolve } from 'node:path';
import { encryptedFileSystem, nodeFileSystem, systemClock } from 'nori-io';
import { formatAddress, parseAddress } from '../../config/address.js';
import type { NodeConfig } from '../../config/node-config.js';
import { securityModesOf } from '../../config/security-modes.js';
import { StartupError } from '../../domain/startup-error.js';
import { readCredentialFile } from '../credentials/credential-file.js';
import { checkNodeFiles, credentialNeedsOf } from '../credentials/credentials-directory.js';
import { NodeFiles } from '../credentials/node-files.js';
import { withReachableAddresses } from '../membership/listen-addresses.js';
import { checkReachable } from '../membership/own-addresses.js';
import { listenOn } from '../net/listener.js';
import { isReadableAgain } from '../process/bounded-input.js';
import { findDataDir, inspectDataDir } from '../storage/data-dir.js';
import { loadNodeKeys } from '../storage/node-keys.js';
import { checkWorkerPorts } from '../workers/shared-ports.js';

/** systemd puts the files of `LoadCredential=` here, and only for the service. */
const isCredential = (path: string | undefined): boolean => path?.startsWith('/run/credentials/') === true;

/**
 * Checks the credentials, the encryption keys, the data directory and the addresses. It writes nothing, and skips the
 * sources of secrets that can be read only once or only by the service.
 * @param isRunning the node holds its ports, so only their hosts are tried
 * @throws the error with which the start would fail
 */
export const checkStart = async (config: NodeConfig, isRunning: boolean): Promise<void> => {
  if (securityModesOf(config).tls !== 'off' && !isCredential(config.certsDir)) {
    const needs = { ...credentialNeedsOf(config), clock: systemClock };
    await checkNodeFiles(await NodeFiles.read(needs.dir, readCredentialFile), needs);
  }
  await checkData(config);
  await checkAddresses(await withReachableAddresses(config), isRunning);
};

const checkData = async (config: NodeConfig): Promise<void> => {
  const { nodeId, encryptionKeyFile: file, encryptionKeyOnce } = config;
  const dir = await findDataDir(nodeFileSystem, config.dataDir);
  let existing = resolve(dir);
  while (!existsSync(existing)) existing = dirname(existing);
  await access(existing, constants.R_OK | constants.W_OK | constants.X_OK).catch(({ code }: NodeJS.ErrnoException) => {
    const message = `${existing} cannot be written (${code}); check its owner, its permissions and its mount.`;
    throw new StartupError('DATA_DIR_NOT_WRITABLE', message);
  });
  const skipsKeys = encryptionKeyOnce || isCredential(file) || (file && !(await isReadableAgain(file)));
  const keys = skipsKeys ? undefined : await loadNodeKeys(config, nodeFileSystem, dir);
  await inspectDataDir({ fs: keys ? encryptedFileSystem(nodeFileSystem, keys) : nodeFileSystem, dir, nodeId }).catch(
    (error: unknown) => {
      if (!(skipsKeys && error instanceof StartupError && error.code === 'KEY_MISSING')) throw error;
    },
  );
};

const resolveAll = async (addresses: readonly string[]): Promise<Set<string>> => {
  const found = addresses.map(async (text) => {
    const { host, port } = parseAddress(text)!;
    const hosts = await lookup(host, { all: true }).catch(() => []);
    return hosts.map(({ address }) => formatAddress({ host: address, port }));
  });
  return new Set((await Promise.all(found)).flat());
};

const checkAddresses = async (config: NodeConfig, isRunning: boolean): Promise<void> => {
  const { join, workers = 1 } = config;
  for (const name of ['rpc', 'http', ...(join.length > 0 ? (['peer', 'gossip'] as const) : [])] as const) {
    const server = createServer((socket) => socket.destroy());
    await listenOn(server, { ...config[`${name}Addr`], ...(isRunning && { port: 0 }) }, `--${name}-addr`);
    await new Promise((closed) => server.close(closed));
  }
  if (workers > 1 && !isRunning) await checkWorkerPorts(config, [...new Array(workers).keys()]);
  const [address = ''] = await resolveAll([config.gossipAdvertise || formatAddress(config.gossipAddr)]);
  await checkReachable(config, { address, resolve: resolveAll }, await resolveAll(join));
};
