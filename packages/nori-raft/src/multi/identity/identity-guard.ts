import { RaftError } from '../../errors.js';
import type { ConfState } from '../../types.js';
import { warn } from '../../warn.js';
import type { GroupDriver } from '../group-driver.js';
import type { GroupHost } from '../group-host.js';
import type { GroupLog, Mark, NodeId } from '../ports.js';
import { ascending, checkStart, type Start } from './first-config.js';
import {
  decodeIntroductions,
  encodeIntroductions,
  type FirstConfig,
  type Introduction,
  isSame,
  type ReplicaRecord,
} from './identity-format.js';
import {
  IDENTITY_LINKS,
  IDENTITY_STORE,
  type IdentityLinks,
  type IdentitySource,
  type IdentityStore,
  type LinkListener,
  type Objection,
} from './identity-ports.js';
import { IdentityRecords } from './identity-records.js';
import {
  beganApart,
  conflict,
  describeObjection,
  isInitialMember,
  knowsOtherLog,
  learn,
  lostElsewhere,
  lostLog,
  type Peers,
  REPLACE_WIPED,
} from './identity-rules.js';

/** Messages per peer and group that wait for an introduction or a write. Raft resends the others. */
const HELD_MAX = 16;
const INTRODUCTIONS_PER_FRAME = 256;
const POLLED_PER_TICK = 256;

/** A node as its incoming connections show it. */
interface Peer {
  readonly incarnation: string;
  /** By group. Undefined: the node has no guard. */
  readonly introductions: Map<number, Introduction> | undefined;
  hasIntroduced: boolean;
  /** The groups that have a member at this node, and know it with another log. */
  readonly lostIn: Set<number>;
  /** By group: the replica that has passed all checks since the last review. Idle groups then cost one lookup. */
  readonly admitted: Map<number, number>;
  /** Deliveries of the messages that wait, by group. */
  readonly held: Map<number, (() => void)[]>;
}

interface Replica {
  readonly group: GroupDriver;
  readonly startWarning: string | undefined;
  /** The configuration and introduction at the last review. */
  config: ConfState;
  own: Introduction | undefined;
  /** The nodes whose messages are dropped, with the reason. */
  readonly conflicts: Map<NodeId, string>;
  /** Why all messages are dropped. */
  refusal: string | undefined;
  /** The nodes whose introductions agree with this replica's. */
  readonly agreed: Set<NodeId>;
  readonly reported: Set<string>;
}

/**
 * Keeps replicas that have lost their log, or that began with other members, out of a group.
 *
 * Raft assumes that a replica keeps its log, and that all start from one configuration. For example, n1 and n2 commit
 * an entry while n3 is down. If n2 returns with an empty disk, it and n3 elect a leader without that entry. And if n1
 * began alone while n2 and n3 began as [1, 2, 3], both sides have different entries with the same terms and indexes.
 *
 * 1. A starting replica records its first configuration, or is held to the recorded one (`checkStart`).
 * 2. It sends an *introduction* on each new connection, and after each change: that configuration, and the incarnation
 *    of each replica's log that it knows. Incarnations belong to replica IDs, which are never reused. So none is ever
 *    forgotten, and a node that returns under a new ID needs no special case.
 * 3. A *review* compares the introductions of a group (identity-rules.ts). The replica learns from peers that agree
 *    with it, and ignores the others. If a peer knew it with another log, it fails permanently. While it has no entries,
 *    it also stands back for a member of its list that has another history.
 * 4. `Inbox` asks `admits` for each message. One that only lacks an introduction or a write waits for it.
 *
 * Invariants:
 * - A message has an effect only after its sender's incarnation and this replica's first configuration are durable.
 * - A refused replica takes no message, so it neither votes nor wins an election.
 * - A peer without entries, or with another first configuration, never stops a replica that has entries.
 */
export class IdentityGuard implements LinkListener {
  readonly records: IdentityRecords;
  readonly #host: GroupHost<never>;
  readonly #links: IdentityLinks;
  readonly #replicas = new Map<number, Replica>();
  readonly #peers = new Map<NodeId, Peer>();
  readonly #objections = new Map<NodeId, Objection>();
  /** For each node with a guard, the introductions that it lacks, by group. */
  readonly #unsent = new Map<NodeId, Map<number, Introduction>>();
  /** The groups that later ticks check for a new configuration or a first entry. */
  #unpolled: number[] = [];

  /** Undefined if the program has its own log, transport or rule for incarnations. */
  static of(host: GroupHost<never>, failed: (error: unknown) => void): IdentityGuard | undefined {
    const links = (host.options.transport as IdentitySource)[IDENTITY_LINKS]?.();
    const store = links && (host.options.storage as IdentitySource)[IDENTITY_STORE]?.();
    return store && store.incarnation === links?.incarnation
      ? new IdentityGuard(host, store, links, failed)
      : undefined;
  }

  private constructor(
    host: GroupHost<never>,
    store: IdentityStore,
    links: IdentityLinks,
    failed: (error: unknown) => void,
  ) {
    this.#host = host;
    this.#links = links;
    this.records = new IdentityRecords(store, {
      saved: (records) => this.#release(records),
      pause: () => host.disk.pause(),
      failed,
    });
    links.listen(this);
  }

  // Called by MultiRaft.

  /** @throws RaftError RAFT_REPLICA_REFUSED */
  checkStart(groupId: number, replicaId: number, mark: Mark, log: GroupLog): Start {
    const logs = { [replicaId]: this.#links.incarnation };
    const unknown = {
      groupId,
      replicaId,
      first: null,
      isCertain: false,
      logs,
      isUpgraded: log.lastIndex() > 1,
      refusal: null,
    };
    const start = checkStart(this.records.current.get(groupId) ?? unknown, mark, log);
    this.records.set(start.record);
    if (start.warning !== undefined) warn(start.warning);
    return start;
  }

  add(group: GroupDriver, startWarning: string | undefined): void {
    const { groupId, config } = group;
    this.#replicas.set(groupId, {
      group,
      startWarning,
      config,
      own: undefined,
      conflicts: new Map(),
      refusal: undefined,
      agreed: new Set(),
      reported: new Set(),
    });
    this.update(groupId);
  }

  /** The replica's tombstone is durable. */
  remove(groupId: number): void {
    const own = this.#replicas.get(groupId)?.own;
    this.#replicas.delete(groupId);
    this.records.delete(groupId);
    for (const { lostIn, admitted } of this.#peers.values()) {
      lostIn.delete(groupId);
      admitted.delete(groupId);
    }
    if (own === undefined) return;
    for (const unsent of this.#unsent.values()) unsent.set(groupId, { ...own, isRemoved: true });
    this.#send();
  }

  /** Reviews a replica if it has its first entry or another configuration. */
  update(groupId: number): void {
    const replica = this.#replicas.get(groupId);
    if (replica === undefined || !isOutdated(replica)) return;
    this.#review(replica);
    this.#send();
  }

  tick(): void {
    if (this.#unpolled.length === 0) this.#unpolled = [...this.#replicas.keys()];
    for (const groupId of this.#unpolled.splice(-POLLED_PER_TICK)) {
      const replica = this.#replicas.get(groupId);
      if (replica !== undefined && isOutdated(replica)) this.#review(replica);
    }
    this.#send();
    this.#release();
  }

  /** What may keep a replica from having a leader. */
  explain(groupId: number): string | undefined {
    const replica = this.#replicas.get(groupId);
    if (replica === undefined) return undefined;
    const [conflict] = replica.conflicts.values();
    const [objection] = this.#objectionsTo(replica.group);
    return replica.refusal ?? this.records.noSpace?.message ?? conflict ?? objection?.reason ?? replica.startWarning;
  }

  end(): void {
    this.#replicas.clear();
    this.#peers.clear();
    this.records.end();
  }

  // Called by the transport.

  knowsOtherLog(node: NodeId, incarnation: string): boolean {
    const known = [...this.#replicas.values()].flatMap(({ group }) =>
      replicasAt(group, node).flatMap((id) => this.#record(group).logs[id] ?? []),
    );
    return known.length > 0 && !known.includes(incarnation);
  }

  onIncoming(node: NodeId, incarnation: string, introduces: boolean): void {
    const known = this.#peers.get(node);
    if (known?.incarnation === incarnation && introduces === (known.introductions !== undefined)) return;
    this.#peers.set(node, {
      incarnation,
      introductions: introduces ? new Map() : undefined,
      hasIntroduced: false,
      lostIn: new Set(),
      admitted: new Map(),
      held: new Map(),
    });
    this.#reviewAll();
  }

  onOutgoing(node: NodeId, introduces: boolean): void {
    const unsent = new Map(this.#unsent.get(node));
    for (const [groupId, { own }] of this.#replicas) if (own !== undefined) unsent.set(groupId, own);
    if (introduces) this.#unsent.set(node, unsent);
    else this.#unsent.delete(node);
    this.#send();
  }

  onObjection(node: NodeId, objection: Objection | undefined): void {
    if (this.#objections.get(node) === objection) return;
    if (objection === undefined) this.#objections.delete(node);
    else this.#objections.set(node, objection);
    this.#reviewAll();
  }

  // Called by the inbox.

  /** @throws RaftError RAFT_BAD_FRAME */
  receive(node: NodeId, frame: Uint8Array): void {
    const introductions = decodeIntroductions(frame);
    const peer = this.#peers.get(node);
    if (peer?.introductions === undefined) return;
    const endsObjection = !peer.hasIntroduced && this.#objections.has(node);
    peer.hasIntroduced = true;
    for (const introduction of introductions) {
      if (introduction.isRemoved) {
        peer.introductions.delete(introduction.groupId);
        peer.held.delete(introduction.groupId);
      } else peer.introductions.set(introduction.groupId, introduction);
      const replica = this.#replicas.get(introduction.groupId);
      if (replica !== undefined) this.#review(replica);
    }
    if (endsObjection) this.#reviewAll();
    this.#send();
    this.#release(introductions);
  }

  /**
   * Whether a message from replica `from` may take effect now.
   * @param hasEntries it is an append or a part of a snapshot
   */
  admits(node: NodeId, groupId: number, from: number, hasEntries: boolean): boolean {
    const peer = this.#peers.get(node);
    if (peer?.admitted.get(groupId) === from) return true;
    const replica = this.#replicas.get(groupId);
    if (replica === undefined) return true;
    if (peer === undefined || replica.refusal !== undefined) return false;
    const { group } = replica;
    if (peer.introductions !== undefined) {
      const sender = peer.introductions.get(groupId);
      if (sender?.replicaId !== from || !replica.agreed.has(node)) return false;
      // The lanes are not ordered. A blank replica must first learn from its leader's latest introduction.
      if (hasEntries && group.isBlank && (sender.isBlank || !sender.members.includes(group.replicaId))) return false;
    }
    // It may have lost this group's entries too, and two blank replicas would begin a second history.
    if (peer.lostIn.size > 0 && group.isBlank && peer.introductions?.get(groupId)?.isBlank) {
      this.#report(replica, node, lostElsewhere(node), false);
      return false;
    }
    const record = this.#record(group);
    if (record.logs[from] === undefined) {
      this.records.set(withLog(record, from, peer.incarnation));
      this.#review(replica);
    } else if (record.logs[from] !== peer.incarnation) {
      this.#report(replica, node, `${lostLog(this.#host.options.nodeId, from)} ${REPLACE_WIPED}`, true);
      return false;
    }
    if (hasEntries && peer.introductions === undefined && group.isBlank) this.#doubtFirstConfig(replica);
    const durable = this.records.durable.get(groupId);
    if (durable?.logs[from] !== peer.incarnation) return false;
    if (group.isBlank) return durable === this.#record(group);
    peer.admitted.set(groupId, from);
    return true;
  }

  /** A leader without a guard does not say how its group began, and this replica may have an updated list. */
  #doubtFirstConfig(replica: Replica): void {
    const record = this.#record(replica.group);
    const confirms = (node: NodeId) => this.#peers.get(node)?.introductions?.get(record.groupId)?.isBlank === false;
    if (!record.isCertain || [...replica.agreed].some(confirms)) return;
    this.records.set({ ...record, isCertain: false });
    this.#review(replica);
  }

  /** Calls `deliver` later, if the message that was not admitted may yet be. */
  hold(node: NodeId, groupId: number, from: number, deliver: () => void): void {
    const replica = this.#replicas.get(groupId);
    const peer = this.#peers.get(node);
    if (!replica || !peer || replica.refusal !== undefined || replica.conflicts.has(node)) return;
    if ((this.#record(replica.group).logs[from] ?? peer.incarnation) !== peer.incarnation) return;
    peer.held.set(groupId, [...(peer.held.get(groupId) ?? []), deliver].slice(-HELD_MAX));
  }

  /** Retries the waiting messages of the groups that have changed, or else of all. */
  #release(changed?: readonly { readonly groupId: number }[]): void {
    for (const { held } of this.#peers.values()) {
      if (held.size === 0) continue;
      for (const groupId of changed?.map((each) => each.groupId) ?? [...held.keys()]) {
        const deliveries = held.get(groupId) ?? [];
        held.delete(groupId);
        for (const deliver of deliveries) deliver();
      }
      if (!this.#host.outbox.isEmpty) this.#host.scheduler.schedule();
    }
  }

  // Reviews.

  #record({ groupId }: GroupDriver): ReplicaRecord {
    return this.records.current.get(groupId)!;
  }

  #reviewAll(): void {
    for (const replica of this.#replicas.values()) this.#review(replica);
    this.#send();
  }

  #review(replica: Replica): void {
    const { group } = replica;
    for (const { admitted } of this.#peers.values()) admitted.delete(group.groupId);
    const peers = [...this.#peers].flatMap(([node, { introductions }]) => {
      const introduction = introductions?.get(group.groupId);
      // A replica with this one's ID is in another group, or is an intruder that the other members refuse.
      return introduction === undefined || introduction.replicaId === group.replicaId
        ? []
        : [[node, introduction] as const];
    });
    const known = this.#learnFromHandshakes(group);
    const record = learn(this.#host.options.nodeId, known, introduce(group, known), peers);
    this.records.set(record);
    if (record.first !== null && !isSame(record.first, known.first)) correctFirstConfig(group, record.first);
    const own = introduce(group, record);
    if (!isSame(own, replica.own)) for (const unsent of this.#unsent.values()) unsent.set(group.groupId, own);
    replica.own = own;
    replica.config = group.config;
    this.#noteLostLogs(group, own);
    if (!record.refusal?.isFinal) {
      this.#judge(replica, own, peers);
      return;
    }
    const { by, reason } = record.refusal;
    replica.refusal = reason;
    if (group.failure !== undefined) return;
    this.#links.refused(by, 'peer', reason);
    group.fail(new RaftError('RAFT_REPLICA_REFUSED', { diagnosis: reason, remedy: REPLACE_WIPED }));
  }

  #noteLostLogs(group: GroupDriver, { groupId, members, logs }: Introduction): void {
    for (const [node, { incarnation, lostIn }] of this.#peers) {
      if (members.some((id) => group.peers.get(id) === node && (logs[id] ?? incarnation) !== incarnation))
        lostIn.add(groupId);
      else lostIn.delete(groupId);
    }
  }

  /** Peers without a guard show their log, and refuse this one, only in the handshake. */
  #learnFromHandshakes(group: GroupDriver): ReplicaRecord {
    let record = this.#record(group);
    for (const [node, { incarnation, introductions }] of this.#peers) {
      const [id, another] = introductions === undefined ? replicasAt(group, node) : [];
      if (id === undefined || another !== undefined || id in record.logs) continue;
      if (group.config.voters.includes(id)) record = withLog(record, id, incarnation);
    }
    const by = this.#objectionsTo(group).find(({ objection }) => objection === 'incarnation')?.by;
    if (by === undefined || !group.isBlank || !isInitialMember(introduce(group, record))) return record;
    return { ...record, refusal: { by, isFinal: true, reason: lostLog(by, group.replicaId) } };
  }

  /** Decides whose messages the replica takes. */
  #judge(replica: Replica, own: Introduction, peers: Peers): void {
    const { group, agreed, conflicts } = replica;
    agreed.clear();
    conflicts.clear();
    // An upgraded replica may have committed entries under a shorter list, so blank ones must not outvote it.
    const avoidsBlank = own.isBlank && peers.some(([, peer]) => peer.isUpgraded && peer.replicaId in own.logs);
    for (const [node, peer] of peers) {
      const reason = conflict(this.#host.options.nodeId, own, node, peer);
      if (reason === undefined) {
        if (!peer.isRefused && !beganApart(own, peer) && !(avoidsBlank && peer.isBlank)) agreed.add(node);
      } else if (own.members.includes(peer.replicaId) || peer.members.includes(own.replicaId)) {
        conflicts.set(node, reason);
        this.#report(replica, node, reason, knowsOtherLog(own, peer));
      }
    }
    const wouldBootstrap =
      own.isBlank && isInitialMember(own) && !peers.some(([node, peer]) => agreed.has(node) && !peer.isBlank);
    const refusal = this.#record(group).refusal ?? (wouldBootstrap ? this.#objectionsTo(group)[0] : undefined);
    replica.refusal = refusal?.reason;
    if (refusal !== undefined) this.#report(replica, refusal.by, refusal.reason, false);
  }

  /** The objections of the group's nodes. `other-log` counts only until the node's introductions arrive. */
  #objectionsTo(group: GroupDriver): { by: NodeId; objection: Objection; reason: string }[] {
    const { voters } = group.config;
    return [...this.#objections]
      .filter(([by]) => replicasAt(group, by).some((id) => voters.length === 0 || voters.includes(id)))
      .filter(([by, objection]) => objection !== 'other-log' || !this.#peers.get(by)?.hasIntroduced)
      .map(([by, objection]) => ({ by, objection, reason: describeObjection(by, objection, group.replicaId) }));
  }

  #report({ group: { groupId }, reported }: Replica, peer: NodeId, reason: string, isLostLog: boolean): void {
    if (reported.has(reason)) return;
    reported.add(reason);
    const message = `Group ${groupId}: ${reason}`;
    if (isLostLog) this.#links.refused(peer, 'us', reason);
    if (!this.#host.hasListener) warn(message);
    this.#host.options.onEvent({ type: 'raft.replica_refused', groupId, peer, message });
  }

  #send(): void {
    for (const [node, unsent] of this.#unsent) {
      while (unsent.size > 0 && this.#links.isOpen(node)) {
        const batch = [...unsent.values()].slice(0, INTRODUCTIONS_PER_FRAME);
        const frame = encodeIntroductions(batch);
        if (!this.#host.options.transport.send(node, 'control', frame)) break;
        for (const { groupId } of batch) unsent.delete(groupId);
      }
    }
  }
}

const isOutdated = ({ group, config, own }: Replica): boolean =>
  config !== group.config || own?.isBlank !== group.isBlank;

const replicasAt = ({ peers }: GroupDriver, node: NodeId): number[] =>
  [...peers.keys()].filter((id) => peers.get(id) === node);

const withLog = (record: ReplicaRecord, id: number, log: string): ReplicaRecord => ({
  ...record,
  logs: { ...record.logs, [id]: log },
});

/** Gives a replica that has bootstrapped with an updated list the configuration on which its group's log builds. */
function correctFirstConfig(group: GroupDriver, { voters, learners }: FirstConfig): void {
  if (group.appliedIndex !== 1 || group.failure !== undefined) return;
  try {
    const config = { ...group.config, voters, learners };
    group.core.skipApplyingTo({ term: 1, index: 1, config, data: new Uint8Array(0) });
  } catch (error) {
    group.fail(error);
  }
}

function introduce({ config, isBlank }: GroupDriver, record: ReplicaRecord): Introduction {
  const { groupId, replicaId, first, isCertain, logs, isUpgraded, refusal } = record;
  const members = ascending([...config.voters, ...config.votersOutgoing, ...config.learners]);
  return {
    groupId,
    replicaId,
    first: isCertain ? first : null,
    logs,
    isUpgraded,
    members,
    isBlank,
    isRefused: refusal !== null,
  };
}
