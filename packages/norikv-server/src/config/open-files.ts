// Divides a process's limit of open files, so that no number of connections can take those that the storage needs.

import { MEMBERS_MAX } from '../domain/cluster/hosts.js';
import { limitsOf, RESERVE as USERS_RESERVE } from '../domain/memory-limits.js';

/** Of the client port and the HTTP port, if the limit allows as many. */
export const CONNECTIONS_MAX = { rpc: limitsOf({}).rpcConnections, http: limitsOf({}).httpConnections } as const;
/** Two lanes in each direction. */
export const FILES_PER_PEER = 4;
/** A limit at which no port is restricted, in a cluster of any size. */
export const OPEN_FILES_ADVISED = 8192;

/** For the runtime and its threads, the log, flushes, compactions, snapshots and outgoing gossip. */
const RESERVE = { base: 64, share: 1 / 4, max: 256 };
const HANDSHAKES = { min: 4, share: 1 / 16, max: 256 };
const TABLES = { min: 8, share: 1 / 4 };
/** For the reserves of both ports. Where files are scarce, the tables give up a third of theirs. */
const SPARE = { share: TABLES.share / 3, max: 2 * USERS_RESERVE * CONNECTIONS_MAX.rpc };
/** All client connections, and the peers of the largest cluster. */
const CONNECTIONS_WANTED = CONNECTIONS_MAX.rpc + CONNECTIONS_MAX.http + FILES_PER_PEER * MEMBERS_MAX;

export interface OpenFilesPlan {
  /** The open SSTables and scan indexes. Undefined if there is room for nori-lsm's default, which is up to half. */
  readonly tables: number | undefined;
  /** For each of the peer port and the gossip port: connections that have not identified themselves. */
  readonly handshakes: number;
  /** Those of clients and of peers together. */
  readonly connections: number;
  /** For each of the client port and the HTTP port: further connections, for light users (docs/rules.md, 28). */
  readonly reserve: number;
}

/** @param limit may be infinite */
export const planOpenFiles = (limit: number, requiresTokens: boolean = false): OpenFilesPlan => {
  const free = limit - Math.min(RESERVE.max, RESERVE.base + Math.floor(limit * RESERVE.share));
  const handshakes = Math.max(HANDSHAKES.min, Math.min(HANDSHAKES.max, Math.floor(free * HANDSHAKES.share)));
  const rest = free - 2 * handshakes;
  const reserve = requiresTokens ? Math.max(0, Math.floor(Math.min(SPARE.max, free * SPARE.share) / 2)) : 0;
  if (rest - CONNECTIONS_WANTED - 2 * reserve >= limit / 2) {
    return { tables: undefined, handshakes, connections: CONNECTIONS_WANTED, reserve };
  }
  const tables = Math.max(TABLES.min, Math.floor(free * TABLES.share), rest - CONNECTIONS_WANTED);
  return { tables: tables - 2 * reserve, handshakes, connections: rest - tables, reserve };
};
