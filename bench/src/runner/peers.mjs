// The stores that NoriKV is compared with, and whether they can run here.
import { etcdVersion, hashicorpVersions } from '../cluster/go-programs.mjs';
import { findRedis } from '../cluster/peers.mjs';
import { runProgram } from '../embedded/programs.mjs';
import { runChild } from '../storage/children.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';
import { versionsOf } from '../storage/versions.mjs';

/** @typedef {() => Promise<Record<string, string>>} Probe Returns the versions of a peer's programs, or rejects. */

/** @type {(store: string) => Probe} */
const embedded = (store) => async () => {
  await inEmptyDirectory(store, (dir) => runChild({ workload: 'probe', store, dir }));
  return versionsOf([store]);
};

/** NoriKV with 24 Raft groups instead of its default of one. */
export const MANY_GROUPS = '24-groups';
/** The same with the leaders spread over the nodes, as in a cluster that has outgrown one leading node. */
export const SPREAD_GROUPS = '24-spread';
export const SHARDED = [MANY_GROUPS, SPREAD_GROUPS];
/** These have more code to compile, and each node runs it less often. So they warm up this many times as long. */
export const SHARDED_WARMUPS = 4;

/** @type {Record<string, Probe>} */
export const PROBES = {
  etcd: async () => ({ etcd: await etcdVersion() }),
  redis: async () => {
    const { name, version } = findRedis();
    return { [name]: version, ...versionsOf(['ioredis']) };
  },
  'classic-level': embedded('classic-level'),
  lmdb: embedded('lmdb'),
  'deno-kv': async () => {
    await inEmptyDirectory('deno-kv', (dir) => runProgram('deno-kv', dir, 'start'));
    return versionsOf(['@deno/kv']);
  },
  'raft-wal': hashicorpVersions,
  'raft-boltdb': hashicorpVersions,
  [MANY_GROUPS]: async () => ({}),
  [SPREAD_GROUPS]: async () => ({}),
};

export const PEERS = Object.keys(PROBES);
