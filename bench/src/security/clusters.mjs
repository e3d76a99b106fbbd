// Clusters in three modes, set up with the `norikv` command as an operator would.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { openNori } from '../cluster/nori-cluster.mjs';
import { NORIKV } from '../node-process.mjs';

/** The benchmark's keys start with `bench:`, which is the last of these grants, in this order and sorted. */
const GRANTS = [
  ...['accounts:', 'archive:', 'assets:', 'audit:'].flatMap((prefix) => ['--read', prefix]),
  ...['backlog:', 'basket:', 'beacon:', 'bench:'].flatMap((prefix) => ['--write', prefix]),
];

const norikv = (args, env = {}) =>
  execFileSync(process.execPath, [NORIKV, ...args], {
    encoding: 'utf8',
    stdio: 'pipe',
    env: { ...process.env, ...env },
  });

const createCertificates = (certs, nodes) => {
  norikv(['cert', 'init', '--certs-dir', certs]);
  for (let at = 1; at <= nodes; at++) norikv(['cert', 'node', `n${at}`, '127.0.0.1', '--certs-dir', certs]);
  return { caFile: join(certs, 'ca.crt'), rootToken: readFileSync(join(certs, 'root.token'), 'utf8').trim() };
};

/**
 * @param mode `off`, `tls` (without authentication), or `auth` (TLS, and a user with eight grants)
 * @returns the cluster, and the options with which a client connects to it
 */
export const openCluster = async (mode, nodes, dir, flags = []) => {
  mkdirSync(dir, { recursive: true });
  if (mode === 'off') {
    const cluster = await openNori({ nodes, dir, servers: [], flags });
    return { cluster, options: { endpoints: cluster.endpoints } };
  }
  const certs = join(dir, 'certs');
  const { caFile, rootToken } = createCertificates(certs, nodes);
  const cluster = await openNori({
    ...{ nodes, dir, servers: [] },
    flags: (name) => ['--certs-dir', join(certs, name), '--auth', mode === 'auth' ? 'require' : 'off', ...flags],
    access: { ca: readFileSync(caFile), token: rootToken },
  });
  const options = { endpoints: cluster.endpoints, tls: { caFile } };
  if (mode === 'tls') return { cluster, options };
  const args = ['user', 'add', 'bench', ...GRANTS, '--endpoints', cluster.endpoints.join(',')];
  const [token] = /nkv_[\w-]{56}/.exec(norikv(args, { NORIKV_CERTS_DIR: certs, NORIKV_TOKEN: rootToken }));
  return { cluster, options: { ...options, token } };
};
