// The last step of a join: a node that has obtained its id (join-request.ts) and opened its log becomes a member.

import type { MetaRefusal, MetaResult } from '../../domain/cluster/meta-state.js';
import { StartupError, type StartupErrorCode } from '../../domain/startup-error.js';
import { SLOW_FAILOVER_MS } from '../../domain/timing.js';
import type { IdentityStore } from '../../ports/identity.js';
import type { Logger } from '../../ports/logger.js';
import type { MetaClient } from '../meta/meta-client.js';
import type { MetaGroup } from '../meta/meta-group.js';
import type { ClusterDirectory } from './cluster-directory.js';

const START_CODES: Readonly<Partial<Record<MetaRefusal, StartupErrorCode>>> = {
  NODE_REMOVED: 'NODE_REMOVED',
  TOO_OLD: 'PROTOCOL_MISMATCH',
  NO_KEYS: 'KEY_REQUIRED',
  // A further worker may be admitted later.
  NODE_BUSY: 'BOOTSTRAP_REFUSED',
};

export interface JoinClusterDependencies {
  readonly clusterId: string;
  /** Of this node's log and start. */
  readonly incarnation: string;
  readonly directory: Pick<ClusterDirectory, 'describe' | 'announce'>;
  readonly client: Pick<MetaClient, 'propose'>;
  readonly meta: Pick<MetaGroup, 'borrow'>;
  readonly identityStore: Pick<IdentityStore, 'saveIdentity'>;
  readonly logger: Logger;
}

/** Proposes `join` until the meta group accepts or refuses it. @throws StartupError, or the signal's reason */
export const joinCluster = async (deps: JoinClusterDependencies, signal: AbortSignal): Promise<void> => {
  const { clusterId, incarnation, directory, client, meta, identityStore, logger } = deps;
  for (;;) {
    signal.throwIfAborted();
    try {
      const node = directory.describe(incarnation);
      const { result, state } = await client.propose({ type: 'join', node }, SLOW_FAILOVER_MS);
      if (!result.ok) throw refusedStart(result);
      // Leave the phase `joining` before using the state, which creates replicas. A directory that is still in that
      // phase after a crash then has none, and may ask to join again.
      await identityStore.saveIdentity({ clusterId, phase: 'formed' });
      meta.borrow(state);
      directory.announce({ phase: 'formed' });
      return;
    } catch (error) {
      if (error instanceof StartupError) throw error;
      logger.info({ reason: (error as Error).message }, 'Waiting to join the cluster');
    }
  }
};

/** The error of a node whose join or registration the meta group has refused. */
export const refusedStart = ({ code, why }: MetaResult & { readonly ok: false }): StartupError =>
  new StartupError(START_CODES[code] ?? 'NODE_ID_KNOWN', why);
