// Keeps a copy of a data directory away from the cluster that it was copied from.
//
// A node that starts at a new gossip address, with a `join` that names this address, was configured for a new location.
// It may be a copy, so it stops using the stored addresses that `join` does not name. Gossip still finds every member
// that a node of `join` knows. The ignored addresses are stored, because the next start is no longer a move.
//
// A name that stands for all nodes counts as naming this address, because DNS may add the record only later. A further
// worker that has moved contacts only its main worker, and so follows that one's decision. A main worker that has moved
// waits for its own workers to contact it.
import { hostOf, isMainWorker, type MemberId, mainWorkerOf } from '../../domain/cluster/hosts.js';
import type { MetaNode } from '../../domain/cluster/meta-records.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { hasSharedName, type SeedSettings } from '../../domain/cluster/seeds.js';
import type { Logger } from '../../ports/logger.js';
import type { Membership } from '../../ports/membership.js';
import type { ClusterDirectory } from './cluster-directory.js';

export interface RelocationFacts {
  readonly nodeId: MemberId;
  readonly state: MetaState | undefined;
  /** Where this node gossips now. */
  readonly address: string;
  /** The addresses that `join` resolves to; undefined without `join`. */
  readonly named: ReadonlySet<string> | undefined;
  /** `join` has a name that stands for several nodes. */
  readonly hasSharedName: boolean;
  /** What the previous start ignored. */
  readonly ignored: readonly string[];
}

/** Whether the node is registered at another gossip address than the one it has now. */
export const hasMoved = ({ nodeId, state, address }: RelocationFacts): boolean => {
  const registered = state?.nodes.get(nodeId)?.gossip ?? '';
  return registered !== '' && registered !== address;
};

/** The stored gossip addresses of the members that this node must not contact on its own. */
export const addressesToIgnore = (facts: RelocationFacts): readonly string[] => {
  const { nodeId, state, address, named, ignored } = facts;
  if (state === undefined) return [];
  const isMoved = hasMoved(facts);
  const isRelocated = isMoved && (facts.hasSharedName || named?.has(address) || !isMainWorker(nodeId));
  const isIgnored = ({ id, gossip }: MetaNode): boolean =>
    mainWorkerOf(hostOf(id)) === nodeId
      ? isMoved || ignored.includes(gossip)
      : named !== undefined && (isRelocated || ignored.includes(gossip));
  return [...state.nodes.values()]
    .filter((node) => node.id !== nodeId && node.gossip !== '' && !named?.has(node.gossip) && isIgnored(node))
    .map(({ gossip }) => gossip);
};

export interface RelocationDependencies {
  readonly settings: SeedSettings & { readonly nodeId: MemberId };
  /** Undefined while the data directory is blank. */
  readonly state: MetaState | undefined;
  /** Undefined: there are no other nodes. */
  readonly membership: Pick<Membership, 'address' | 'resolve'> | undefined;
  /** What the previous start ignored. */
  readonly ignored: readonly string[];
  readonly logger: Logger;
}

export interface Relocation {
  readonly isMoved: boolean;
  /** The stored gossip addresses of other members that this node does not contact. */
  readonly ignored: readonly string[];
  /** Those that it may contact. */
  readonly storedAddresses: readonly string[];
}

/** Decides at a start whether the node has moved, and which stored addresses it contacts. */
export const relocate = async (deps: RelocationDependencies): Promise<Relocation> => {
  const { settings, state, membership, logger } = deps;
  if (state === undefined || membership === undefined) return { isMoved: false, ignored: [], storedAddresses: [] };
  const { nodeId, join } = settings;
  const facts = {
    nodeId,
    state,
    address: membership.address,
    named: join.length === 0 ? undefined : await membership.resolve(join),
    hasSharedName: hasSharedName(settings),
    ignored: deps.ignored,
  };
  const isMoved = hasMoved(facts);
  const ignored = addressesToIgnore(facts);
  const ignoresNode = state.nodes.values().some(({ id, gossip }) => isMainWorker(id) && ignored.includes(gossip));
  if (isMoved && ignoresNode && isMainWorker(nodeId)) {
    logger.warn(
      { ignored, join },
      'This node has a new address and may be a copy, so it contacts only the nodes in --join. ' +
        'To rejoin the original cluster, name one of its running members there',
    );
  }
  const storedAddresses = [...state.nodes.values()].flatMap(({ id, gossip }) =>
    id === nodeId || gossip === '' || ignored.includes(gossip) ? [] : gossip,
  );
  return { isMoved, ignored, storedAddresses };
};

export interface IgnoredAddressDependencies {
  readonly directory: Pick<ClusterDirectory, 'seen' | 'ignoreStored' | 'onChange'>;
  /** Makes the addresses that are still ignored durable. */
  readonly save: (addresses: readonly string[]) => Promise<void>;
  readonly logger: Logger;
}

/**
 * Stops ignoring a stored address once gossip has found a member of this cluster there, until the directory is closed.
 * @returns a function that waits for the saves in flight
 */
export const releaseIgnoredAddresses = (
  addresses: readonly string[],
  { directory, save, logger }: IgnoredAddressDependencies,
): (() => Promise<void>) => {
  let ignored = addresses;
  let saving = Promise.resolve();
  const update = (): void => {
    const found = [...directory.seen.values()].filter(({ presence }) => presence === 'alive');
    const remaining = ignored.filter((each) => !found.some(({ address }) => address === each));
    if (remaining.length === ignored.length) return;
    ignored = remaining;
    directory.ignoreStored(remaining);
    saving = saving
      .then(() => save(remaining))
      .catch((err: unknown) => logger.warn({ err }, 'Could not update the ignored addresses'));
  };
  directory.onChange(update);
  update();
  return () => saving;
};
