// Tells the store when the users last changed (core/proposals/outcome-guard.ts). The identity file keeps that time,
// because a restart would otherwise count as a change, and withhold the results of the retries that it causes.
import type { Store } from '../core/store/store.js';
import type { ClusterRuntime } from './cluster.js';
import type { NodeWithFiles } from './node-context.js';
import type { Subsystem } from './subsystems.js';

export const followUsersChange = (node: NodeWithFiles, { meta }: ClusterRuntime, store: Store): Subsystem => {
  const { dataDir, clock, time, logger } = node;
  let last = dataDir.identity?.usersChange ?? { revision: 0, timeMs: 0 };
  let saved: Promise<void> | undefined;
  const update = (): void => {
    const { revision } = meta.users;
    if (revision !== last.revision) {
      // A group's time, which its outcomes have, can be ahead of the cluster's.
      const groupsMs = [...store.activeGroups()].map((group) => store.settledMachine(group)?.timeMs ?? 0);
      last = { revision, timeMs: Math.max(time.now(), time.isConfirmed() ? 0 : clock.now(), ...groupsMs) };
      // If it is lost, the next start finds another revision, and takes its own time.
      saved = dataDir.recordUsersChange(last).catch((err) => logger.warn({ err }, 'Cannot write the identity file'));
    }
    store.outcomeGuard.usersChangedMs = last.timeMs;
  };
  update();
  const unsubscribe = meta.onUsersChange(update);
  const close = (): Promise<void> | undefined => {
    unsubscribe();
    return saved;
  };
  return { close: { store: close } };
};
