// Assembles a node's side of the consistency check: its record, its participant and its coordinator.
import { createHash } from 'node:crypto';
import type { Clock } from 'nori-io';
import { CheckCoordinator } from '../core/integrity/check-coordinator.js';
import { CheckParticipant, type ReplicaRepairs } from '../core/integrity/check-participant.js';
import { CheckRecord, type CheckRecordDependencies } from '../core/integrity/check-record.js';
import { META_GROUP } from '../domain/cluster/groups.js';
import type { CheckStatus } from '../ports/integrity.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { ClusterRuntime } from './cluster.js';
import type { OpenedStore } from './store.js';

export interface CheckDependencies extends CheckRecordDependencies {
  readonly opened: OpenedStore;
  readonly cluster: ClusterRuntime;
  readonly repairs: ReplicaRepairs;
  readonly clock: Clock;
}

export interface ServedCheck {
  readonly run: CheckCoordinator['check'];
  status(): CheckStatus;
  /** Ends all sessions and checks. It must precede the store's close. */
  close(): Promise<void>;
}

/** Loads the verdicts of earlier checks, and serves the check calls of other nodes. */
export const serveCheck = async (deps: CheckDependencies): Promise<ServedCheck> => {
  const { cluster, repairs, clock } = deps;
  const { store, log } = deps.opened;
  const record = new CheckRecord(deps);
  await record.load((group) => group === META_GROUP || store.isActive(group));
  const participant = new CheckParticipant({
    store,
    meta: log.machineOf(META_GROUP),
    repairs,
    record,
    createHasher: () => createHash('sha256'),
    clock,
  });
  store.subscribe(participant);
  // The new groups of a split have no replicas in this process, and would pass as never started.
  const closeIfOutdated = (): void => {
    if (cluster.isLayoutOutdated) participant.close();
  };
  cluster.meta.onChange(closeIfOutdated);
  closeIfOutdated();
  cluster.serve(PEER_METHOD.check, (body) => participant.handle(body));
  const state = () => cluster.meta.state;
  const { peers } = cluster;
  const coordinator = new CheckCoordinator({ participant, peers, calls: cluster.calls, state, clock });
  return {
    run: (request, signal) => coordinator.check(request, signal),
    status: () => record.status(),
    close: () => {
      participant.close();
      return record.close();
    },
  };
};
