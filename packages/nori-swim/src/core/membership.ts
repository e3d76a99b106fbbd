import type { Address, NodeId } from '../member.js';
import type { ProbeEvidence } from '../membership-events.js';
import { ACCUSERS_MAX } from '../wire/limits.js';
import type { CoreContext } from './context.js';
import { confirmationsWanted, suspicionMinMs } from './formulas.js';
import type { MemberEntry } from './member-table.js';
import {
  type Ack,
  type Alive,
  type Conflict,
  type Dead,
  type Left,
  type MemberRecord,
  type Suspect,
  WIRE_VERSION,
} from './messages.js';
import { Suspicion } from './suspicion.js';

/**
 * Applies rumours to the member table. Within one incarnation, a member's state only moves forward:
 *
 *     alive ──▶ suspect ──▶ dead ──▶ left
 *
 * A higher incarnation, which only the member itself can create, resets it to alive. A rumour is gossiped further only
 * if it changed the local state, so rumours die out.
 */
export class Membership {
  readonly #c: CoreContext;
  /** The earliest suspicion deadline. Recomputed whenever suspicions change. */
  #deadlineMs = Number.POSITIVE_INFINITY;
  /** Rate limit for messages about ID conflicts. */
  #nextConflictMs = 0;
  /** The outstanding ping to another node that may have this node's ID. */
  #conflictPing: { readonly seq: number; readonly address: Address } | undefined;
  #nextConflictPingMs = 0;

  constructor(context: CoreContext) {
    this.#c = context;
  }

  /** The earliest suspicion deadline. */
  get deadlineMs(): number {
    return this.#deadlineMs;
  }

  /** @param spread whether to gossip the message if it is new */
  alive(message: Alive, spread = true): void {
    const c = this.#c;
    if (message.id === c.id) {
      this.#aliveAboutSelf(message);
      return;
    }
    if (message.versionMin > WIRE_VERSION || message.versionMax < WIRE_VERSION) {
      c.ignore('version');
      return;
    }
    const entry = c.table.get(message.id);
    if (entry === undefined) {
      if (!this.#hasRoom()) {
        c.ignore('members-full');
        return;
      }
      const added = c.table.add(message, c.nowMs, c.random);
      if (spread) c.spread(message);
      c.emit({ type: 'alive', member: c.describe(added), reason: 'joined' });
      return;
    }
    if (message.incarnation < entry.incarnation || message.incarnation <= entry.alive.incarnation) {
      this.#detectDuplicateId(message, entry);
      return;
    }
    if (spread) c.spread(message);
    const before = { state: entry.state, alive: entry.alive };
    entry.alive = message;
    // If an accusation or ack has already revealed this incarnation, only the member's details are updated.
    const isLater = message.incarnation > entry.incarnation;
    entry.incarnation = message.incarnation;
    if (before.alive.address !== message.address) {
      entry.udpMisses = -1;
      entry.tcp = 'unknown';
    }
    if (isLater && before.state !== 'alive') {
      c.table.setState(entry, 'alive', c.nowMs, c.random);
      this.#schedule();
    }
    const reason = isLater ? aliveReason(before.state, before.alive.boot !== message.boot) : undefined;
    if (reason !== undefined) c.emit({ type: 'alive', member: c.describe(entry), reason });
    else if (!isSameIdentity(before.alive, message)) c.emit({ type: 'update', member: c.describe(entry) });
  }

  /** Handles a suspicion. `evidence` is set if it comes from this node's own probe. */
  suspect(message: Suspect, evidence?: ProbeEvidence): void {
    const c = this.#c;
    if (message.id === c.id) {
      this.#refute(message.incarnation);
      return;
    }
    const entry = c.table.get(message.id);
    if (entry === undefined || message.incarnation < entry.incarnation || !entry.isActive) return;
    if (entry.suspicion !== undefined && message.incarnation === entry.incarnation) {
      if (!entry.suspicion.confirm(message.from)) return;
      c.spread(message);
      this.#schedule();
      return;
    }
    entry.incarnation = message.incarnation;
    entry.suspicion = this.#suspicion(message.from);
    if (evidence !== undefined) entry.suspicion.checked(c.nowMs);
    c.table.setState(entry, 'suspect', c.nowMs, c.random);
    this.#schedule();
    c.spread(message);
    const { helpers, nacks, from: by } = message;
    const event = { type: 'suspect', member: c.describe(entry), by, helpers, nacks } as const;
    c.emit(evidence === undefined ? event : { ...event, evidence });
  }

  /**
   * Handles a direct or indirect ack from a suspect. An ack with a higher incarnation stands in for a lost refutation.
   * Otherwise the member has not heard of the suspicion yet, and its timeout restarts.
   */
  onAck(entry: MemberEntry, { boot, incarnation }: Ack): void {
    const c = this.#c;
    const { suspicion } = entry;
    if (suspicion === undefined || !c.options.recheckSuspects || boot !== entry.alive.boot) return;
    if (incarnation > entry.incarnation) {
      entry.incarnation = incarnation;
      c.table.setState(entry, 'alive', c.nowMs, c.random);
      c.emit({ type: 'alive', member: c.describe(entry), reason: 'refuted' });
    } else suspicion.restart(c.nowMs);
    this.#schedule();
  }

  dead(message: Dead): void {
    const c = this.#c;
    if (message.id === c.id) {
      this.#refute(message.incarnation);
      return;
    }
    const entry = c.table.get(message.id);
    if (entry === undefined || message.incarnation < entry.incarnation) return;
    if (!entry.isActive) {
      // Record the higher incarnation, so that an older alive message cannot revive the member.
      if (message.incarnation === entry.incarnation) return;
      entry.incarnation = message.incarnation;
      c.spread(message);
      return;
    }
    entry.incarnation = message.incarnation;
    const suspectedMs = entry.suspicion === undefined ? 0 : c.nowMs - entry.suspicion.sinceMs;
    c.spread(message);
    c.table.setState(entry, 'dead', c.nowMs, c.random);
    this.#schedule();
    const { from: by, suspectedBy } = message;
    c.emit({ type: 'confirm', member: c.describe(entry), by, suspectedBy, suspectedMs });
  }

  left(message: Left): void {
    const c = this.#c;
    if (message.id === c.id) {
      this.#refute(message.incarnation);
      return;
    }
    const entry = c.table.get(message.id);
    if (entry === undefined || message.incarnation < entry.incarnation) return;
    if (entry.state === 'left' && message.incarnation === entry.incarnation) return;
    const wasActive = entry.isActive;
    entry.incarnation = message.incarnation;
    c.spread(message);
    c.table.setState(entry, 'left', c.nowMs, c.random);
    this.#schedule();
    if (wasActive) c.emit({ type: 'leave', member: c.describe(entry) });
  }

  /**
   * Merges a remote node's state. A member that it reports as dead is only suspected here, because the member may be on
   * this side of a partition.
   * @param from the remote node
   */
  merge(records: readonly MemberRecord[], from: NodeId, spread: boolean): void {
    for (const { alive, state, ageMs } of records) {
      if (!this.#c.isPossible(alive.id, alive.incarnation) || !this.#c.realms.admits(alive)) continue;
      if (state === 'alive') this.alive(alive, spread);
      else if (state === 'left') this.#mergeLeft(alive, ageMs);
      else this.#mergeAccused(alive, state, ageMs, from);
    }
  }

  /** Handles a report that an earlier node has this node's ID. Pings that node before yielding. */
  conflict(message: Conflict): void {
    const c = this.#c;
    if (message.id !== c.id || message.address === c.alive.address || message.boot >= c.alive.boot) return;
    if (c.nowMs < this.#nextConflictPingMs) return;
    this.#nextConflictPingMs = c.nowMs + c.options.probeIntervalMs;
    this.#conflictPing = { seq: c.nextSeq(), address: message.address };
    const { seq } = this.#conflictPing;
    c.send(message.address, [{ type: 'ping', seq, target: c.id, boot: message.boot, incarnation: 0, from: c.id }]);
  }

  /** Handles the ack to that ping. Returns false for any other ack. */
  ack(ack: Ack): boolean {
    const c = this.#c;
    if (this.#conflictPing?.seq !== ack.seq || ack.from !== c.id) return false;
    const { address: otherAddress } = this.#conflictPing;
    this.#conflictPing = undefined;
    if (ack.boot >= c.alive.boot || !c.realms.yieldsId) return true;
    c.phase = 'stopped';
    c.emit({ type: 'conflict', id: c.id, address: c.alive.address, otherAddress });
    return true;
  }

  /** Declares dead the suspects whose timeout has expired. */
  tick(): void {
    const c = this.#c;
    if (c.nowMs < this.#deadlineMs) return;
    for (const entry of [...c.table.suspects]) {
      if (entry.suspicion === undefined || entry.suspicion.deadlineMs > c.nowMs) continue;
      const suspectedBy = entry.suspicion.accusers.slice(0, ACCUSERS_MAX);
      this.dead({ type: 'dead', id: entry.id, incarnation: entry.incarnation, from: c.id, suspectedBy });
    }
    this.#schedule();
  }

  /** Restarts all suspicion timeouts after a local pause. */
  restartSuspicions(): void {
    for (const { suspicion } of this.#c.table.suspects) suspicion?.restart(this.#c.nowMs);
    this.#schedule();
  }

  /** Removes dead and left members whose retention time has expired. */
  prune(): void {
    const { table, options, nowMs } = this.#c;
    for (const entry of [...table.inactive]) {
      const keepMs = entry.state === 'left' ? options.forgetLeftMs : options.forgetDeadMs;
      if (nowMs - entry.stateSinceMs > keepMs) table.remove(entry);
    }
  }

  #aliveAboutSelf(message: Alive): void {
    const c = this.#c;
    const { boot, address, incarnation } = c.alive;
    if (c.phase !== 'running') return;
    if (message.boot !== boot && message.incarnation >= incarnation) c.raise(message.incarnation);
    else if (message.boot === boot && message.incarnation > incarnation) c.raise(message.incarnation);
    // A later node at another address uses this ID. Records of this node's earlier runs have a lower boot.
    if (message.boot > boot && message.address !== address && c.nowMs >= this.#nextConflictMs) {
      this.#nextConflictMs = c.nowMs + c.options.probeIntervalMs;
      c.send(message.address, [{ type: 'conflict', id: c.id, boot, address }]);
    }
  }

  /**
   * Two nodes with the same ID and incarnation cannot override each other. Sends the later node's alive message to the
   * earlier node, which resolves the conflict.
   */
  #detectDuplicateId(message: Alive, entry: MemberEntry): void {
    const c = this.#c;
    const held = entry.alive;
    const isDuplicate =
      message.boot !== held.boot && message.address !== held.address && message.incarnation === held.incarnation;
    if (!isDuplicate || !entry.isActive || c.nowMs < this.#nextConflictMs) return;
    this.#nextConflictMs = c.nowMs + c.options.probeIntervalMs;
    const [earlier, later] = message.boot < held.boot ? [message, held] : [held, message];
    c.send(earlier.address, [{ ...later }]);
  }

  #refute(accused: number): void {
    const c = this.#c;
    if (c.phase !== 'running') return;
    if (accused < c.alive.incarnation) {
      // The accuser's policy may have rejected this run's record while an earlier run still seemed alive.
      if (c.realms.own !== '' && accused > 0 && !c.system.has(c.id)) c.spread(c.alive);
      return;
    }
    c.health.change(1);
    c.raise(accused);
  }

  #suspicion(accuser: NodeId): Suspicion {
    const { options, members, nowMs } = this.#c;
    const minMs = suspicionMinMs(members, options.suspicionMult, options.probeIntervalMs);
    const wanted = options.lifeguard.suspicion ? confirmationsWanted(members, options.suspicionMult) : 0;
    return new Suspicion(nowMs, accuser, wanted, minMs, minMs * options.suspicionMaxMult);
  }

  #mergeLeft(alive: Alive, ageMs: number): void {
    const { table, id } = this.#c;
    if (table.get(alive.id) === undefined && alive.id !== id) this.#learn(alive, 'left', ageMs, alive.id);
    else this.left({ type: 'left', id: alive.id, incarnation: alive.incarnation });
  }

  #mergeAccused(alive: Alive, state: 'suspect' | 'dead', ageMs: number, from: NodeId): void {
    const { table, id: self } = this.#c;
    const { id, incarnation } = alive;
    const entry = table.get(id);
    if (entry === undefined && id !== self) {
      this.#learn(alive, state, ageMs, from);
      return;
    }
    // Not an independent confirmation: the remote node may have heard it from an accuser that is already counted.
    if (state === 'suspect' && entry?.suspicion !== undefined && incarnation === entry.incarnation) return;
    this.suspect({ type: 'suspect', id, incarnation, from, helpers: 0, nacks: 0 });
  }

  /** Adds an unknown member that is suspect, dead or left. */
  #learn(alive: Alive, state: 'suspect' | 'dead' | 'left', ageMs: number, from: NodeId): void {
    const c = this.#c;
    const { options } = c;
    const keepMs = state === 'left' ? options.forgetLeftMs : options.forgetDeadMs;
    if (state !== 'suspect' && ageMs > keepMs) return;
    if (state === 'suspect') {
      this.alive(alive, false);
      this.suspect({ type: 'suspect', id: alive.id, incarnation: alive.incarnation, from, helpers: 0, nacks: 0 });
      return;
    }
    if (!this.#hasRoom()) {
      c.ignore('members-full');
      return;
    }
    const entry = c.table.add(alive, c.nowMs, c.random);
    c.table.setState(entry, state, c.nowMs - ageMs, c.random);
  }

  /** Makes room for one more member, evicting the longest-inactive one if needed. False if the table stays full. */
  #hasRoom(): boolean {
    const { table, options } = this.#c;
    if (table.size + 1 < options.membersMax) return true;
    let oldest: MemberEntry | undefined;
    for (const entry of table.inactive)
      if (oldest === undefined || entry.stateSinceMs < oldest.stateSinceMs) oldest = entry;
    if (oldest === undefined) return false;
    table.remove(oldest);
    return true;
  }

  #schedule(): void {
    let deadlineMs = Number.POSITIVE_INFINITY;
    for (const { suspicion } of this.#c.table.suspects) {
      if (suspicion !== undefined) deadlineMs = Math.min(deadlineMs, suspicion.deadlineMs);
    }
    this.#deadlineMs = deadlineMs;
  }
}

function aliveReason(state: MemberEntry['state'], isNewBoot: boolean) {
  if (isNewBoot) return 'restarted';
  if (state === 'suspect') return 'refuted';
  return state === 'alive' ? undefined : 'returned';
}

function isSameIdentity(a: Alive, b: Alive): boolean {
  if (a.address !== b.address || a.zone !== b.zone || a.metadata.length !== b.metadata.length) return false;
  return a.metadata.every((byte, i) => byte === b.metadata[i]);
}
