// TLS on every port, and a user whose grant covers the benchmark's keys, for NoriKV and for etcd.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from '../sdks/programs.mjs';

/** @typedef {{ dir: string, ca: Buffer, rootToken: string }} Certificates Node `n1` has the folder `dir/n1`. */
/** @typedef {Record<string, string>} ClientEnv The variables of a load generator. */

const USER = 'bench';
const KEYS = { start: 'bench:', end: 'bench;' };

/** @type {(args: string[], env: ClientEnv) => string} */
const norikv = (args, env) =>
  execFileSync(process.execPath, [join(ROOT, 'packages/norikv-server/bin/norikv.js'), ...args], {
    env: { ...process.env, ...env },
    encoding: 'utf8',
    stdio: 'pipe',
  }).trim();

/** @type {(dir: string, nodes: number) => Certificates} */
export const createCertificates = (dir, nodes) => {
  norikv(['cert', 'init', '--certs-dir', dir], {});
  for (let node = 1; node <= nodes; node++) norikv(['cert', 'node', `n${node}`, '127.0.0.1', '--certs-dir', dir], {});
  return {
    dir,
    ca: readFileSync(join(dir, 'ca.crt')),
    rootToken: readFileSync(join(dir, 'root.token'), 'utf8').trim(),
  };
};

/** @type {(endpoints: string[], certificates: Certificates) => ClientEnv} */
export const addNoriUser = (endpoints, { dir, rootToken }) => {
  const env = { NORIKV_CERTS_DIR: dir, NORIKV_TOKEN: rootToken, NORIKV_ENDPOINTS: endpoints.join() };
  return { NORIKV_CERTS_DIR: dir, NORIKV_TOKEN: norikv(['user', 'add', USER, '--write', KEYS.start], env) };
};

/** @type {(certificates: Certificates, node: number) => string[]} The cheap hash only shortens the clients' start. */
export const etcdSecurityFlags = ({ dir }, node) => [
  ...['--', '--peer-'].flatMap((prefix) => [
    `${prefix}cert-file=${join(dir, `n${node}`, 'tls.crt')}`,
    `${prefix}key-file=${join(dir, `n${node}`, 'tls.key')}`,
  ]),
  `--peer-trusted-ca-file=${join(dir, 'ca.crt')}`,
  '--peer-client-cert-auth',
  '--bcrypt-cost=4',
  '--auth-token-ttl=86400',
];

/**
 * @type {(call: (path: string, body: object) => Promise<any>, certificates: Certificates) =>
 *   Promise<{ token: string, clientEnv: ClientEnv }>} The token is root's.
 */
export const addEtcdUser = async (call, { dir, rootToken }) => {
  // bcrypt takes at most 72 bytes.
  const password = rootToken.slice(-32);
  for (const name of ['root', USER]) {
    await call('auth/user/add', { name, password });
    await call('auth/role/add', { name });
    await call('auth/user/grant', { user: name, role: name });
  }
  const perm = { permType: 'READWRITE', key: btoa(KEYS.start), range_end: btoa(KEYS.end) };
  await call('auth/role/grant', { name: USER, perm });
  await call('auth/enable', {});
  const { token } = await call('auth/authenticate', { name: 'root', password });
  return { token, clientEnv: { NORIKV_CERTS_DIR: dir, NORIKV_TOKEN: password } };
};
