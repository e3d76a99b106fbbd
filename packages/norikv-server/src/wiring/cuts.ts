// Assembles a node's part in consistent cuts, which backups and snapshots share.
import { CutCoordinator } from '../core/cut/cut-coordinator.js';
import { CutParticipant } from '../core/cut/cut-participant.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { JoinedNode } from './node-context.js';
import type { Served } from './subsystems.js';

export interface Cuts {
  readonly coordinator: CutCoordinator;
  readonly participant: CutParticipant;
}

export const serveCuts = ({ opened, cluster, users, clock, time }: JoinedNode): Served<Cuts> => {
  const { store, log, history } = opened;
  const { meta, peers, leaders, calls } = cluster;
  const participant = new CutParticipant({ store, log, history, clock });
  const groupCount = (): number => meta.state.groups.length;
  const level = (): number => meta.state.level;
  const coordinator = new CutCoordinator({ participant, peers, leaders, calls, clock, time, users, groupCount, level });
  cluster.serve(PEER_METHOD.backupCut, (body) => participant.handle(body));
  return { part: { coordinator, participant }, close: { background: () => participant.close() } };
};
