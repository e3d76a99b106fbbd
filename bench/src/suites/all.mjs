// All suites, by the name that the command line gives them.

import { afterIdle } from './after-idle.mjs';
import { backup } from './backup.mjs';
import { capacity } from './capacity.mjs';
import { clients } from './clients.mjs';
import { cluster } from './cluster.mjs';
import { compression } from './compression.mjs';
import { coordination } from './coordination.mjs';
import { diskReads } from './disk-reads.mjs';
import { distant } from './distant.mjs';
import { embeddedStore } from './embedded-store.mjs';
import { embedding } from './embedding.mjs';
import { encryption } from './encryption.mjs';
import { everyday } from './everyday.mjs';
import { failover } from './failover.mjs';
import { features } from './features.mjs';
import { grpc } from './grpc.mjs';
import { oneCore } from './one-core.mjs';
import { overload } from './overload.mjs';
import { placement } from './placement.mjs';
import { raft } from './raft.mjs';
import { replicas } from './replicas.mjs';
import { restore } from './restore.mjs';
import { sdks } from './sdks.mjs';
import { split } from './split.mjs';
import { storage } from './storage.mjs';
import { targets } from './targets.mjs';
import { transact } from './transact.mjs';
import { workers } from './workers.mjs';
import { ycsb } from './ycsb.mjs';

/** @type {Record<string, import('../runner/rows.mjs').Suite>} */
export const SUITES = {
  everyday,
  features,
  clients,
  cluster,
  failover,
  overload,
  distant,
  'after-idle': afterIdle,
  split,
  replicas,
  targets,
  'one-core': oneCore,
  ycsb,
  'disk-reads': diskReads,
  placement,
  grpc,
  sdks,
  transact,
  coordination,
  workers,
  encryption,
  compression,
  capacity,
  backup,
  restore,
  'open-store': embeddedStore,
  storage,
  embedding,
  raft,
};
