import type { Clock } from 'nori-io';
import {
  type BootstrapProposal,
  type BootstrapState,
  type BootstrapSurvey,
  type ClusterSighting,
  isVacant,
  membersKey,
  nextStep,
} from '../../domain/cluster/bootstrap.js';
import { SHARD_COUNT } from '../../domain/cluster/groups.js';
import { isMainWorker, MEMBERS_MAX, type MemberId } from '../../domain/cluster/hosts.js';
import {
  clusterOf,
  hasReplaced,
  type NodeDescriptor,
  noticeOf,
  PROTOCOL_VERSION,
} from '../../domain/cluster/node-descriptor.js';
import { type ResolvedSeed, silentSeeds } from '../../domain/cluster/seeds.js';
import { StartupError } from '../../domain/startup-error.js';
import type { Identity, IdentityStore } from '../../ports/identity.js';
import type { Logger } from '../../ports/logger.js';
import { within } from '../time/waiting.js';
import type { ClusterDirectory, SeenNode } from './cluster-directory.js';
import { INIT_ADVICE, type InitRequests, NO_CLUSTER } from './init-requests.js';

const POLL_INTERVAL_MS = 200;
const JOIN_INTERVAL_MS = 1_000;
/** A node that finds its cluster sooner logs nothing. */
const FIRST_LOG_MS = 2_000;
const LOG_INTERVAL_MS = 5_000;
/** How long a restarting member waits for a response from its seeds before it continues without one. */
const SEED_TIMEOUT_MS = 1_500;
const DIRECTORY_DELAY_MS = 20;

export interface BootstrapDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly dataDir: string;
  readonly identityStore: IdentityStore;
  readonly directory: ClusterDirectory;
  readonly join: readonly string[];
  /** The stored gossip addresses of the other members that this node may contact. */
  readonly storedAddresses: readonly string[];
  /** The node is one of several members, and its gossip address is the registered one. */
  readonly isSettledMember: boolean;
  readonly expect: number;
  /** The only nodes that may bootstrap. Empty: those that `join` leads to. */
  readonly initialMembers: readonly MemberId[];
  readonly init: InitRequests;
  /** The number of Raft groups of a new cluster. Undefined: one per shard. */
  readonly groups: number | undefined;
  /** `groups` is a default, which yields to a higher one: the initial members may differ in their workers. */
  readonly isGroupsDefault?: boolean;
  /** The cluster gets one group instead of `groups`, if all its initial members say so. */
  readonly takesDefaultGroup?: boolean;
  readonly newClusterId: () => string;
  /** @throws StartupError if the nodes at these gossip addresses could not reach this one */
  readonly checkReachable: (named: ReadonlySet<string>) => Promise<void>;
  readonly signal: AbortSignal;
}

export interface BootstrapResult {
  readonly clusterId: string;
  /** Ascending. Undefined if the node joined later, or is joining. */
  readonly initialMembers: readonly MemberId[] | undefined;
  /** The meta group has not admitted this node yet. */
  readonly isJoining: boolean;
}

const hasAcceptedDefault = ({ takesDefaultGroup, groups }: NodeDescriptor): boolean =>
  takesDefaultGroup === true && groups === 1;

/**
 * Determines which cluster a starting node belongs to.
 *
 * A node with an empty disk cannot tell by itself whether it is part of a new cluster or a latecomer to an old one.
 * Creating a cluster whenever no member responds would be wrong: if n3 loses its disk and restarts while it cannot
 * reach n1 and n2, there would be two clusters behind the same addresses. So n3 waits for its *seeds*, the entries of
 * `--join`. It joins if one of them is a member, and bootstraps only together with all initial members.
 * All of them may have unmounted volumes, so they also wait for `norikv init`. The node that gets that call gossips a
 * flag for as long as the call is open.
 *
 * This class uses only gossip and the identity file, because Raft does not run yet. It resolves the seeds again at each
 * poll. A *blank* node is one without any data.
 *
 * - Without gossip, a blank node bootstraps a cluster of one.
 * - A node that belongs to a cluster, or is joining one, contacts its seeds briefly. If it finds only another cluster,
 *   it fails with `CLUSTER_MISMATCH`, unless it is a member at its registered address.
 * - Any other node polls its seeds, also after each change in gossip, and carries out the steps of `nextStep`
 *   (domain/cluster/bootstrap.ts), until it has bootstrapped a cluster with them or has found one to join.
 *
 * An accepted proposal and a completed bootstrap are durable before they are announced. A join is only decided here:
 * `requestJoin` checks the node's id, and `ClusterRuntime.start` proposes the node to the meta group.
 */
export class ClusterBootstrap {
  readonly #deps: BootstrapDependencies;
  /** One member of each cluster that gossip has shown. It is kept, because gossip forgets nodes that are down. */
  readonly #sightedMembers = new Map<string, ClusterSighting>();
  #lastJoinMs = Number.NEGATIVE_INFINITY;
  #lastLoggedMs: number;
  #joining: Promise<unknown> | undefined;
  #joinFailure: unknown;
  #wantedGroups: number | undefined;

  constructor(deps: BootstrapDependencies) {
    this.#deps = deps;
    this.#wantedGroups = deps.groups;
    this.#lastLoggedMs = deps.clock.monotonic() - LOG_INTERVAL_MS + FIRST_LOG_MS;
  }

  /** Resolves when the node's cluster is known. @throws StartupError if it can neither bootstrap nor join one */
  async run(): Promise<BootstrapResult> {
    const result = await this.#findCluster();
    this.#deps.init.onCluster(result.clusterId);
    return result;
  }

  async #findCluster(): Promise<BootstrapResult> {
    const { clock, identityStore, directory, init, signal } = this.#deps;
    if (directory.membership === undefined) return this.#bootstrapAlone();
    const { identity } = identityStore;
    if (identity !== undefined && identity.phase !== 'accepted') return this.#rejoin(identity);
    // It gossips only with its own workers.
    if (this.#deps.join.length === 0) return this.#bootstrapAlone();
    if (identity?.phase === 'accepted') this.#announceAccepted(identity);
    let wake = (): void => {};
    const unsubscribe = directory.onChange(() => wake());
    init.onChange = () => wake();
    try {
      for (;;) {
        const changed = new Promise<void>((resolve) => {
          wake = resolve;
        });
        const result = await this.#step();
        if (result !== undefined) return result;
        signal.throwIfAborted();
        await within(clock, POLL_INTERVAL_MS, changed);
        signal.throwIfAborted();
      }
    } finally {
      unsubscribe();
    }
  }

  async #bootstrapAlone(): Promise<BootstrapResult> {
    const { identityStore, directory, newClusterId } = this.#deps;
    const members = [directory.nodeId];
    const { identity } = identityStore;
    if (identity === undefined || identity.phase === 'accepted') {
      const clusterId = identity?.clusterId ?? newClusterId();
      if (identity?.members !== undefined && identity.members.length > 1) {
        const why =
          `This node has begun to bootstrap a cluster of ${identity.members.join(', ')}. ` +
          'Start it with the same --join and --expect as before, or use another --data-dir.';
        throw new StartupError('BOOTSTRAP_REFUSED', why);
      }
      await identityStore.saveIdentity({
        clusterId,
        phase: 'formed',
        members,
        ...this.#groupsFor({ clusterId, members }, []),
      });
    }
    return this.#announceMembership(identityStore.identity!);
  }

  /** Checks that the seeds of a restarting node belong to its cluster. */
  async #rejoin(identity: Identity): Promise<BootstrapResult> {
    const { directory, isSettledMember, storedAddresses } = this.#deps;
    const { clusterId } = identity;
    directory.announce({
      clusterId,
      phase: identity.phase === 'joining' ? 'joining' : 'formed',
      members: identity.members === undefined ? '' : membersKey(identity.members),
    });
    await this.#contactSeeds(this.#deps.join);
    const { addresses } = await this.#resolveSeeds();
    const named = [
      ...this.#aliveAt(addresses),
      ...directory.foreignNodes.filter(({ address }) => addresses.has(address)),
    ];
    const foundOwn = (): boolean =>
      directory.seen
        .values()
        .some(({ descriptor, presence }) => presence === 'alive' && descriptor?.clusterId === clusterId);
    if (foundOwn()) return this.#announceMembership(identity);
    this.#checkCompatible(named);
    // A replaced node starts, so that its data can be saved. It must not keep its successor from starting either.
    const isMistake = (theirs: NodeDescriptor): boolean =>
      !hasReplaced(theirs, directory.descriptor) && !hasReplaced(directory.descriptor, theirs);
    const other = named.find(
      ({ descriptor }) =>
        descriptor !== undefined && ![clusterId, ''].includes(descriptor.clusterId) && isMistake(descriptor),
    );
    // A member that has stayed at its address waits for its own cluster, whichever cluster its seeds belong to.
    if (other === undefined || isSettledMember) return this.#announceMembership(identity);
    await this.#contactSeeds(storedAddresses);
    if (foundOwn()) return this.#announceMembership(identity);
    const wasAlone = identity.members?.length === 1;
    const hint = wasAlone
      ? ` This node is a cluster of one. If it was restored, all others must start empty: stop node ${other.nodeId} ` +
        'and move its data away. If this node was started alone before and holds no data, empty its directory.'
      : '';
    throw new StartupError(
      'CLUSTER_MISMATCH',
      `${this.#deps.dataDir} belongs to cluster ${clusterId}, ` +
        `but node ${other.nodeId} at ${other.address} belongs to cluster ${other.descriptor!.clusterId}. ` +
        `Set --join to nodes of this node's cluster, or use another --data-dir.${hint}`,
    );
  }

  /** Joins these seeds and waits briefly for a response. @throws StartupError `NODE_ID_IN_USE` */
  async #contactSeeds(seeds: readonly string[]): Promise<void> {
    const { clock, isSettledMember } = this.#deps;
    const deadlineMs = clock.monotonic() + SEED_TIMEOUT_MS;
    this.#joinSeeds(seeds);
    while (this.#joining !== undefined && clock.monotonic() < deadlineMs) {
      await Promise.race([this.#joining, this.#sleep()]);
    }
    // The directory learns of the members a moment later.
    await this.#sleep(DIRECTORY_DELAY_MS);
    // A settled member waits for a copy that holds its id to go away (IdentityGuard).
    if (!isSettledMember) this.#checkJoin();
  }

  #announceMembership({ clusterId, phase, members }: Identity): BootstrapResult {
    const { directory } = this.#deps;
    const initialMembers = phase === undefined ? [directory.nodeId] : members;
    directory.announce({
      clusterId,
      phase: phase === 'joining' ? 'joining' : 'formed',
      members: initialMembers === undefined ? '' : membersKey(initialMembers),
      takesDefaultGroup: false,
      isInitRequested: false,
    });
    return { clusterId, initialMembers: initialMembers && [...initialMembers].sort(), isJoining: phase === 'joining' };
  }

  /** The group count stored with an accepted proposal overrides the configured one. */
  get #groups(): Pick<Identity, 'groups'> {
    const { identity } = this.#deps.identityStore;
    const groups = identity === undefined ? this.#wantedGroups : identity.groups;
    return groups === undefined ? {} : { groups };
  }

  /** The node that makes a proposal decides whether it has the default group, and the others follow it. */
  #groupsFor(
    { clusterId, members }: BootstrapProposal,
    named: readonly SeenNode[],
  ): Pick<Identity, 'groups' | 'hasDefaultGroup'> {
    const { identityStore, takesDefaultGroup } = this.#deps;
    const others = named.filter(({ nodeId }) => members.includes(nodeId)).map(({ descriptor }) => descriptor);
    const source = others.find((descriptor) => descriptor?.clusterId === clusterId);
    const isAgreed = (source === undefined ? others : [source]).every((descriptor) => descriptor?.takesDefaultGroup);
    const isDefault = takesDefaultGroup && isAgreed && identityStore.identity === undefined;
    return isDefault ? { groups: 1, hasDefaultGroup: true } : this.#groups;
  }

  #announceAccepted({ clusterId, members, groups = SHARD_COUNT, hasDefaultGroup = false }: Identity): void {
    const proposal = { clusterId, members: membersKey(members ?? []), groups, takesDefaultGroup: hasDefaultGroup };
    this.#deps.directory.announce({ ...proposal, phase: 'accepted' });
  }

  /** One poll of the seeds. Undefined: no result yet. */
  async #step(): Promise<BootstrapResult | undefined> {
    const { clock, directory, expect, initialMembers, init, join, identityStore, newClusterId } = this.#deps;
    this.#checkJoin();
    if (clock.monotonic() - this.#lastJoinMs >= JOIN_INTERVAL_MS) this.#joinSeeds(join);
    const { resolved, addresses } = await this.#resolveSeeds();
    const named = this.#aliveAt(addresses);
    this.#checkCompatible(named);
    const isNamed = addresses.has(directory.membership!.address);
    const survey = this.#survey(resolved, named);
    if (isVacant(directory.nodeId, survey, { expect, initialMembers, isNamed })) init.onVacancy();
    const isRequested = this.#shareRequests();
    if (!this.#agreeOnGroups(named)) return undefined;
    const { identity } = identityStore;
    const state: BootstrapState = {
      accepted: identity === undefined ? undefined : { clusterId: identity.clusterId, members: identity.members ?? [] },
      isFormed: false,
    };
    const settings = { expect, initialMembers, isNamed, isRequested };
    const step = nextStep(directory.nodeId, state, survey, settings, newClusterId);
    switch (step.type) {
      case 'wait':
        for (const sighting of this.#sightedMembers.values()) init.onSighting(sighting);
        this.#logWait(step.why + this.#addressHints(addresses, named.length));
        return undefined;
      case 'refuse':
        throw new StartupError('BOOTSTRAP_REFUSED', `${step.why}.`);
      case 'accept':
        await identityStore.saveIdentity({
          ...step.proposal,
          phase: 'accepted',
          ...this.#groupsFor(step.proposal, named),
        });
        this.#announceAccepted(identityStore.identity!);
        // A join delivers the announcement at once, instead of with the next round of gossip.
        this.#joinSeeds(join);
        return this.#step();
      case 'form':
        await identityStore.saveIdentity({ ...step.proposal, phase: 'formed' });
        return this.#announceMembership({ ...step.proposal, phase: 'formed' });
      case 'join':
        if (identity !== undefined) await identityStore.discardProposal();
        directory.announce({
          clusterId: step.clusterId,
          phase: 'joining',
          members: '',
          takesDefaultGroup: false,
          isInitRequested: false,
        });
        return { clusterId: step.clusterId, initialMembers: undefined, isJoining: true };
    }
  }

  /** Gossips whether this node has an open request, and returns whether any live node has one. */
  #shareRequests(): boolean {
    const { directory, init, join } = this.#deps;
    const { isRequested } = init;
    if (isRequested !== (directory.descriptor.isInitRequested ?? false)) {
      directory.announce({ isInitRequested: isRequested });
      this.#joinSeeds(join);
    }
    const hasRequest = ({ presence, descriptor }: SeenNode): boolean =>
      presence === 'alive' && descriptor?.isInitRequested === true;
    return isRequested || directory.seen.values().some(hasRequest);
  }

  /** @param named the live nodes at the seeds' addresses */
  #survey(resolved: readonly ResolvedSeed[], named: readonly SeenNode[]): BootstrapSurvey {
    const { directory } = this.#deps;
    const proposals: ClusterSighting[] = [];
    for (const { nodeId, address, presence, descriptor } of directory.seen.values()) {
      const clusterId = descriptor?.clusterId ?? '';
      if (clusterOf(descriptor) !== '') {
        this.#sightedMembers.set(clusterId, { nodeId, address, clusterId, isProposal: false });
      } else if (clusterId !== '' && presence === 'alive') {
        proposals.push({ nodeId, address, clusterId, isProposal: true });
      }
    }
    // A node whose descriptor has not arrived may be a member.
    const described = named.filter(({ descriptor }) => descriptor !== undefined);
    const responding = new Set(described.map(({ address }) => address));
    return {
      // A replaced cluster admits no node, and its successor may be among the seeds too.
      seen: described.flatMap(({ nodeId, descriptor }) =>
        descriptor!.isReplaced ? [] : noticeOf(nodeId, descriptor!),
      ),
      silent: silentSeeds(resolved, directory.membership!.address, responding, this.#deps),
      sightings: [...this.#sightedMembers.values(), ...proposals],
    };
  }

  /** Resolves the seeds to IP addresses. @throws StartupError if they could not reach this node */
  async #resolveSeeds(): Promise<{ resolved: readonly ResolvedSeed[]; addresses: ReadonlySet<string> }> {
    const { checkReachable, directory, join } = this.#deps;
    const resolved = await Promise.all(
      join.map(async (seed) => ({ seed, addresses: [...(await directory.membership!.resolve([seed]))] })),
    );
    const addresses = new Set(resolved.flatMap((each) => each.addresses));
    await checkReachable(addresses);
    return { resolved, addresses };
  }

  /** The live nodes at these addresses. */
  #aliveAt(addresses: ReadonlySet<string>): SeenNode[] {
    return [...this.#deps.directory.seen.values()].filter(
      ({ address, presence }) => presence === 'alive' && addresses.has(address),
    );
  }

  /** Starts a gossip join, unless one is in flight. */
  #joinSeeds(seeds: readonly string[]): void {
    const { clock, directory } = this.#deps;
    if (this.#joining !== undefined) return;
    this.#lastJoinMs = clock.monotonic();
    this.#joining = directory
      .membership!.join(seeds)
      .catch((error: unknown) => {
        this.#joinFailure = error;
      })
      .finally(() => {
        this.#joining = undefined;
      });
  }

  #checkJoin(): void {
    if (this.#joinFailure !== undefined) throw this.#joinFailure;
  }

  /** Checks the protocol version and the shard count. */
  #checkCompatible(nodes: readonly SeenNode[]): void {
    for (const { nodeId, address, descriptor } of nodes) {
      if (descriptor === undefined) continue;
      if (descriptor.protocolVersion !== PROTOCOL_VERSION) {
        throw new StartupError(
          'PROTOCOL_MISMATCH',
          `Node ${nodeId} at ${address} uses protocol version ${descriptor.protocolVersion}, ` +
            `but this node uses ${PROTOCOL_VERSION}. Start the version that the cluster runs.`,
        );
      }
      if (descriptor.shardCount !== SHARD_COUNT) {
        throw new StartupError(
          'SHARD_COUNT_MISMATCH',
          `Node ${nodeId} at ${address} has ${descriptor.shardCount} shards, but this node has ${SHARD_COUNT}. ` +
            'Start the version that the cluster runs.',
        );
      }
    }
  }

  /** All bootstrapping nodes must have the same group count. False: wait for another node to raise its default. */
  #agreeOnGroups(nodes: readonly SeenNode[]): boolean {
    const { directory, identityStore, isGroupsDefault } = this.#deps;
    const groups = this.#groups.groups ?? SHARD_COUNT;
    const isBootstrapping = (phase: string) => phase === 'blank' || phase === 'accepted';
    const other = nodes.find(
      ({ nodeId, descriptor }) =>
        descriptor !== undefined &&
        isBootstrapping(descriptor.phase) &&
        descriptor.groups !== groups &&
        !this.#mayDiffer(nodeId, descriptor),
    );
    if (other === undefined) return true;
    const { nodeId, address, descriptor } = other;
    // A node that has accepted the default group bootstraps without this one, or reports the mismatch itself.
    if ((isGroupsDefault && descriptor!.groups < groups) || hasAcceptedDefault(descriptor!)) {
      this.#logWait(`node ${nodeId} has ${descriptor!.groups} Raft groups, and this node ${groups}`);
      return false;
    }
    if (isGroupsDefault && descriptor!.groups <= MEMBERS_MAX && identityStore.identity === undefined) {
      this.#wantedGroups = descriptor!.groups;
      directory.announce({ groups: descriptor!.groups });
      return false;
    }
    throw new StartupError(
      'BOOTSTRAP_REFUSED',
      `Node ${nodeId} at ${address} is configured for ${descriptor!.groups} Raft groups, ` +
        `but this node for ${groups}. Start all nodes with the same version and the same --replication-groups.`,
    );
  }

  /** A blank node that takes the default group announces another count than one that has accepted it. */
  #mayDiffer(nodeId: MemberId, descriptor: NodeDescriptor): boolean {
    const { identityStore, takesDefaultGroup = false } = this.#deps;
    const { identity } = identityStore;
    if (identity === undefined) return takesDefaultGroup && hasAcceptedDefault(descriptor);
    if (!identity.hasDefaultGroup) return false;
    return descriptor.takesDefaultGroup === true || !identity.members?.includes(nodeId);
  }

  /** Names the advertised addresses that differ from `--join`, as they do behind NAT without `--gossip-advertise`. */
  #addressHints(addresses: ReadonlySet<string>, respondingCount: number): string {
    const { membership, seen } = this.#deps.directory;
    const own = membership!.address;
    if (addresses.size > 0 && respondingCount + Number(addresses.has(own)) >= addresses.size) return '';
    const unlisted = [...seen.values()]
      .filter(({ nodeId, address, presence }) => isMainWorker(nodeId) && presence !== 'left' && !addresses.has(address))
      .map(({ nodeId, address }) => `${nodeId} at ${address}`);
    if (!addresses.has(own)) unlisted.unshift(`this node at ${own}`);
    if (unlisted.length === 0) return '';
    return (
      `. These advertised gossip addresses are not in --join: ${unlisted.join(', ')}. ` +
      'If --join lists a node at another address, as behind NAT, set its --gossip-advertise to that one'
    );
  }

  #logWait(why: string): void {
    const { clock, directory, init, logger } = this.#deps;
    // A further worker joins through its main worker, whose cluster exists.
    const isMain = isMainWorker(directory.nodeId);
    if (isMain) init.waitFor(why);
    if (clock.monotonic() - this.#lastLoggedMs < LOG_INTERVAL_MS) return;
    this.#lastLoggedMs = clock.monotonic();
    logger.info(
      { join: this.#deps.join, gossip: directory.membership!.address },
      isMain ? `${NO_CLUSTER}: ${why}. ${INIT_ADVICE}` : `Waiting to join the cluster: ${why}`,
    );
  }

  async #sleep(ms = POLL_INTERVAL_MS): Promise<void> {
    const { clock, signal } = this.#deps;
    signal.throwIfAborted();
    await new Promise<void>((resolve) => clock.setTimer(ms, resolve));
    signal.throwIfAborted();
  }
}
