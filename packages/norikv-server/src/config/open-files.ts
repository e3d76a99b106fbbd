// Divides a process's limit of open files, so that no number of connections can take those that the storage needs.
import { MEMBERS_MAX } from '../domain/cluster/hosts.js';

/** Of the client port and the HTTP port, if the limit allows as many. */
export const CONNECTIONS_MAX = { rpc: 4096, http: 1024 } as const;
/** Two lanes in each direction. */
export const FILES_PER_PEER = 4;
/** A limit at which no port is restricted, in a cluster of any size. */
export const OPEN_FILES_ADVISED = 8192;

/** For the runtime and its threads, the log, flushes, compactions, snapshots and outgoing gossip. */
const RESERVE = { base: 64, share: 1 / 4, max: 256 };
const HANDSHAKES = { min: 4, share: 1 / 16, max: 256 };
const TABLES = { min: 8, share: 1 / 4 };
/** All client connections, and the peers of the largest cluster. */
const CONNECTIONS_WANTED = CONNECTIONS_MAX.rpc + CONNECTIONS_MAX.http + FILES_PER_PEER * MEMBERS_MAX;

export interface OpenFilesPlan {
  /** The open SSTables and scan indexes. Undefined if there is room for nori-lsm's default, which is up to half. */
  readonly tables: number | undefined;
  /** For each of the peer port and the gossip port: connections that have not identified themselves. */
  readonly handshakes: number;
  /** Those of clients and of peers together. */
  readonly connections: number;
}

/** @param limit may be infinite */
export const planOpenFiles = (limit: number): OpenFilesPlan => {
  const free = limit - Math.min(RESERVE.max, RESERVE.base + Math.floor(limit * RESERVE.share));
  const handshakes = Math.max(HANDSHAKES.min, Math.min(HANDSHAKES.max, Math.floor(free * HANDSHAKES.share)));
  const rest = free - 2 * handshakes;
  if (rest - CONNECTIONS_WANTED >= limit / 2) return { tables: undefined, handshakes, connections: CONNECTIONS_WANTED };
  const tables = Math.max(TABLES.min, Math.floor(free * TABLES.share), rest - CONNECTIONS_WANTED);
  return { tables, handshakes, connections: rest - tables };
};
