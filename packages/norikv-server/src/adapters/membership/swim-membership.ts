// The Membership port over nori-swim. It coalesces events into change notifications and resolves the names of seeds.
import { lookup } from 'node:dns/promises';
import type { Meter } from 'nori-observe';
import { clearTimeout, setTimeout } from 'nori-observe/time';
import {
  type AdmissionPolicy,
  type Announcement,
  type KeyMismatch,
  Swim,
  SwimError,
  SwimJoinError,
  type SwimOptions,
} from 'nori-swim';
import { type Address, formatAddress, parseAddress } from '../../config/address.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import { isSameLineage } from '../../domain/cluster/lineage.js';
import { clusterOf, decodeDescriptor } from '../../domain/cluster/node-descriptor.js';
import { namesTooLong, StartupError } from '../../domain/startup-error.js';
import type { Logger } from '../../ports/logger.js';
import type { Membership, MembershipPolicy, Peer } from '../../ports/membership.js';
import type { PeerSecurity } from '../peer/peer-security.js';
import { asAdvertised, listenAddresses, unreachedWarning } from './own-addresses.js';

/**
 * All clusters share this name, as older releases require. The cluster id in a descriptor is the node's realm. A shared
 * name also lets a node report that it has met another cluster or version.
 */
const GOSSIP_NAME = 'norikv';
/** Bounds the foreign clusters that are logged and the foreign addresses that are remembered. */
const FOREIGN_MAX = 256;
/** A node that others can reach is probed about twice a second. */
const UNREACHED_CHECK_MS = 6_000;

export interface MembershipOptions {
  readonly nodeId: string;
  /** Gossip probes a silent node through nodes of other zones. */
  readonly zone?: string | undefined;
  readonly bind: Address;
  /** As host:port. Default: the bound address. */
  readonly advertise?: string | undefined;
  /** The gossip ports of this node's workers: the bound one for each advertised one. */
  readonly localPorts?: ReadonlyMap<number, number> | undefined;
  /** Limit of accepted TCP connections. */
  readonly connectionsMax?: number;
  readonly descriptor: Uint8Array;
  readonly meter: Meter;
  readonly logger?: Logger;
  /** Default: the process that started later exits. */
  readonly policy?: MembershipPolicy;
  /** Default: plaintext. */
  readonly security?: PeerSecurity | undefined;
  readonly onKeyMismatch?: (mismatch: KeyMismatch) => void;
}

/** Contacts with nodes of other clusters. */
class ForeignNodes {
  readonly byAddress = new Map<string, Peer>();
  readonly listeners = new Set<(peer: Peer) => void>();
  readonly #logged = new Set<string>();
  readonly #logger: Logger | undefined;

  constructor(logger: Logger | undefined) {
    this.#logger = logger;
  }

  add(clusterId: string, address: string, member: Announcement | undefined): void {
    if (member !== undefined) {
      const peer: Peer = { nodeId: member.id, address, state: 'alive', descriptor: member.metadata.slice() };
      if (this.byAddress.has(address) || this.byAddress.size < FOREIGN_MAX) this.byAddress.set(address, peer);
      // A listener may call back into gossip, which is in the middle of a step.
      for (const listener of this.listeners) queueMicrotask(() => listener(peer));
    }
    if (this.#logged.has(clusterId) || this.#logged.size >= FOREIGN_MAX) return;
    this.#logged.add(clusterId);
    this.#logger?.warn(
      { cluster: clusterId, gossip: address },
      `Ignoring gossip of another cluster (${clusterId}) from ${address}. ` +
        'An address was reused, or a --join entry is wrong',
    );
  }
}

const admission = (policy: MembershipPolicy | undefined, foreignNodes: ForeignNodes): AdmissionPolicy => {
  const ownsId = ({ id, address }: Announcement): boolean => policy?.isRegisteredAt(id, address) ?? false;
  return {
    realmOf: (metadata) => clusterOf(decodeDescriptor(metadata)),
    ownsId,
    mayReplace: ({ id }, candidate) => policy === undefined || ownsId(candidate) || !policy.isConnected(id),
    yieldsId: () => policy?.isNewcomer() ?? true,
    greets: isSameLineage,
    onForeign: (clusterId, address, member) => foreignNodes.add(clusterId, address, member),
  };
};

const encryption = (security: PeerSecurity | undefined): Partial<SwimOptions> =>
  security === undefined
    ? {}
    : {
        keys: security.credentials.current.gossipKeys,
        encryptOutgoing: security.mode !== 'allow',
        requireEncrypted: security.mode === 'require',
      };

/** Keeps the keyring equal to `gossip.key`. Returns a function that stops. */
const followKeys = (swim: Swim, { credentials }: PeerSecurity, logger: Logger | undefined): (() => void) => {
  // The file may have changed while the sockets were opened.
  swim.setKeys(credentials.current.gossipKeys);
  return credentials.onChange(({ gossipKeys }, previous) => {
    if (gossipKeys === previous.gossipKeys) return;
    try {
      const keyIds = swim.setKeys(gossipKeys);
      logger?.info({ keyIds }, 'Installed new gossip keys. The first one encrypts');
    } catch (err) {
      logger?.error({ err }, 'The keys in gossip.key cannot be installed, so the previous ones stay in use');
    }
  });
};

export class SwimMembership implements Membership {
  readonly failed: Promise<Error>;
  readonly #swim: Swim;
  readonly #foreignNodes: ForeignNodes;
  readonly #listeners = new Set<() => void>();
  readonly #ended: Promise<void>;
  /** The addresses at which a node listens that advertises another one. */
  #inside: readonly string[] = [];
  #isReached = false;
  #unreachedTimer: ReturnType<typeof setTimeout> | undefined;
  #stopFollowingKeys: (() => void) | undefined;

  private constructor(swim: Swim, foreignNodes: ForeignNodes) {
    this.#foreignNodes = foreignNodes;
    this.#swim = swim;
    const { promise: failed, resolve: fail } = Promise.withResolvers<Error>();
    this.failed = failed;
    this.#ended = this.#consumeEvents(fail);
  }

  /** @throws StartupError if the address cannot be used or the descriptor is too large; CredentialsError */
  static async start(given: MembershipOptions): Promise<SwimMembership> {
    const { nodeId, bind, descriptor, meter, logger, policy, security, onKeyMismatch = () => {} } = given;
    // Gossip is the first thing that a node with peers opens.
    await security?.credentials.requirePeers();
    const foreignNodes = new ForeignNodes(logger);
    const options = { id: nodeId, bind: formatAddress(bind), metadata: descriptor, cluster: GOSSIP_NAME, meter };
    const { advertise, localPorts, connectionsMax } = given;
    const inside = advertise === undefined ? [] : await listenAddresses(bind);
    let membership: SwimMembership | undefined;
    const onProbe = (from: string): void => {
      if (membership !== undefined) membership.#isReached ||= hostOf(from) !== hostOf(nodeId);
    };
    try {
      const hooks = { admission: admission(policy, foreignNodes), onKeyMismatch, onProbe };
      const location = { zone: given.zone ?? '', localPorts, ...(advertise === undefined ? {} : { advertise }) };
      // The node decides itself when to contact its seeds.
      // The node's configuration has already refused plaintext beyond loopback, unless its owner allows that.
      const limits = { connectionsMax, seedRetryMs: 0, insecure: true };
      const swim = await Swim.start({ ...options, ...location, ...encryption(security), ...hooks, ...limits });
      membership = new SwimMembership(swim, foreignNodes);
      membership.#inside = inside;
      membership.#warnUntilReached(given);
      membership.#stopFollowingKeys = security && followKeys(swim, security, logger);
      return membership;
    } catch (error) {
      throw asStartupError(error, formatAddress(bind), advertise);
    }
  }

  async #consumeEvents(fail: (error: Error) => void): Promise<void> {
    let isNotified = true;
    const notify = () => {
      isNotified = true;
      for (const listener of [...this.#listeners]) listener();
    };
    for await (const event of this.#swim.events()) {
      if (event.type === 'conflict') fail(idInUse(event.id, event.otherAddress));
      // One exchange can bring thousands of events, and each listener rereads all members, so notify once.
      if (isNotified) setImmediate(notify);
      isNotified = false;
    }
  }

  /** Warns while this node has contact with others, but none of their probes arrives. */
  #warnUntilReached(options: MembershipOptions, hadContact = false): void {
    if (this.#isReached) return;
    const { nodeId, bind, logger } = options;
    const hasContact = this.peers().some((peer) => peer.state === 'alive' && hostOf(peer.nodeId) !== hostOf(nodeId));
    if (hadContact && hasContact) logger?.warn({ gossip: this.address }, unreachedWarning(nodeId, this.address, bind));
    this.#unreachedTimer = setTimeout(() => this.#warnUntilReached(options, hasContact), UNREACHED_CHECK_MS).unref();
  }

  get isReached(): boolean {
    return this.#isReached;
  }

  get address(): string {
    return this.#swim.address;
  }

  peers(): readonly Peer[] {
    return this.#swim.view().others.map(({ id, address, state, metadata, udp, tcp }) => ({
      nodeId: id,
      address,
      state,
      descriptor: metadata,
      isUdpBlocked: udp === 'unreachable' && tcp === 'reachable',
    }));
  }

  foreignNodes(): readonly Peer[] {
    return [...this.#foreignNodes.byAddress.values()];
  }

  onForeignNode(listener: (peer: Peer) => void): void {
    this.#foreignNodes.listeners.add(listener);
  }

  inspect(address: string): void {
    this.#swim.inspect(address);
  }

  announce(descriptor: Uint8Array): void {
    this.#swim.setMetadata(descriptor);
  }

  async join(seeds: readonly string[]): Promise<boolean> {
    try {
      const { contacted } = await this.#swim.join(seeds);
      return contacted.length > 0;
    } catch (error) {
      if (error instanceof SwimJoinError && error.code !== 'SWIM_ID_CONFLICT') return false;
      if (error instanceof SwimError && error.code === 'SWIM_ID_CONFLICT')
        throw idInUse(this.#swim.id, undefined, error);
      if (error instanceof SwimError && error.code === 'SWIM_CLOSED') return false;
      throw error;
    }
  }

  async resolve(seeds: readonly string[]): Promise<ReadonlySet<string>> {
    const found = new Set<string>();
    await Promise.all(
      seeds.map(async (seed) => {
        const address = parseAddress(seed);
        if (address === undefined) return;
        const hosts = await lookup(address.host, { all: true }).catch(() => []);
        for (const { address: host } of hosts) {
          found.add(asAdvertised(formatAddress({ host, port: address.port }), this.address, this.#inside));
        }
      }),
    );
    return found;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async leave(): Promise<void> {
    await this.#swim.leave().catch(() => {});
    await this.close();
  }

  async close(): Promise<void> {
    clearTimeout(this.#unreachedTimer);
    this.#foreignNodes.listeners.clear();
    this.#stopFollowingKeys?.();
    await this.#swim.close();
    await this.#ended;
  }
}

const idInUse = (id: string, where: string | undefined, cause?: unknown): StartupError =>
  new StartupError(
    'NODE_ID_IN_USE',
    `Another running node${where === undefined ? '' : ` at ${where}`} has the ID ${id}. ` +
      'Stop that node first, or give this one another --node-id. ' +
      'If this data directory is a copy, name only the nodes of the copy in --join.',
    { cause },
  );

const asStartupError = (error: unknown, bind: string, advertise: string | undefined): unknown => {
  if (!(error instanceof SwimError)) return error;
  const flags = `--gossip-addr ${bind}${advertise === undefined ? '' : ` with --gossip-advertise ${advertise}`}`;
  switch (error.code) {
    case 'SWIM_ADDRESS_IN_USE':
      return new StartupError('ADDRESS_IN_USE', `${bind} is in use. Choose another --gossip-addr.`, {
        cause: error,
      });
    case 'SWIM_METADATA_TOO_LARGE':
      return namesTooLong(error);
    default:
      return new StartupError('ADDRESS_UNUSABLE', `${flags} cannot be used: ${error.message}`, {
        cause: error,
      });
  }
};
