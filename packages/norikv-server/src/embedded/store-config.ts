import { EMBEDDED_ADDRESS, parseAddress } from '../config/address.js';
import type { NodeConfig } from '../config/node-config.js';

const MIB = 1024 * 1024;
/** The node listens on no address. */
const UNUSED = parseAddress(EMBEDDED_ADDRESS)!;

/** The settings of an embedded node. It shares its process and its disk, so the sizes are far below a server's. */
export const storeConfig = (nodeId: string, dataDir: string): NodeConfig => ({
  nodeId,
  dataDir,
  rpcAddr: UNUSED,
  httpAddr: UNUSED,
  peerAddr: UNUSED,
  gossipAddr: UNUSED,
  rpcAdvertise: '',
  peerAdvertise: '',
  httpAdvertise: '',
  join: [],
  expect: 1,
  insecure: false,
  logLevel: 'silent',
  logFormat: 'json',
  drainTimeoutMs: 0,
  replaceAfterMs: 0,
  // As with `norikv start`, so that the cluster splits its only group once it has grown.
  replicationGroups: 1,
  hasDefaultGroups: true,
  // Keys expire by the clock that the program sees. A check would also take each blocked event loop for a jump.
  maxClockSkewMs: 0,
  maxBackupAgeMs: 0,
  memtableBytes: 16 * MIB,
  blockCacheBytes: 64 * MIB,
  logSegmentBytes: 8 * MIB,
  historyBytes: 16 * MIB,
  ballastBytes: 0,
  fsync: 'batch',
  allowedHosts: [],
});
