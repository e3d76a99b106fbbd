import type { Address, Member, NodeId } from '../member.js';
import type { MembershipEvent } from '../membership-events.js';
import type { ProtocolOptions } from '../protocol-options.js';
import { ENVELOPE_BYTES_MAX, MESSAGES_PER_PACKET_MAX, REALM_BYTES_MAX } from '../wire/limits.js';
import { messageBytes, payloadOverhead } from '../wire/message-size.js';
import { pushPullIntervalMs, retransmitLimit } from './formulas.js';
import { LocalHealth } from './local-health.js';
import { type MemberEntry, MemberTable } from './member-table.js';
import { type Alive, type MemberRecord, type Message, type Rumour, WIRE_VERSION } from './messages.js';
import { type AdmissionPolicy, Realms, TAGGING_VERSION } from './realms.js';
import { RumourQueue } from './rumour-queue.js';
import type { CoreAction, IgnoredReason, Random } from './step.js';

/** 2^32 divided by the golden ratio: maps neighbouring boot numbers to sequence numbers that are far apart. */
const SEQ_SPREAD = 0x9e3779b1;

/** The identity of the local node. */
export interface SelfOptions {
  readonly id: NodeId;
  /** The address that other members use to reach it. */
  readonly address: Address;
  /** Identifies this process run. Must exceed the boot number of every earlier run with this ID. */
  readonly boot: number;
  /** Must exceed every incarnation that this ID is known to have had. */
  readonly incarnation: number;
  readonly zone?: string;
  readonly metadata?: Uint8Array;
  /** The cluster name. The core uses it only to compute packet sizes. */
  readonly cluster?: string;
  readonly admission?: AdmissionPolicy | undefined;
}

/**
 * Largest plausible jump in a known member's incarnation. Larger values are ignored, because refuting them would
 * exhaust the member's incarnation numbers.
 */
const INCARNATION_JUMP_MAX = 2 ** 32;
/** Largest plausible incarnation of an unknown member. */
const INCARNATION_MAX = 2 ** 52;

/** Number of incarnations reserved by one write to the state file. */
const RESERVED = 64;

/** State shared by the components of one core: identity, member table, gossip queues and the current step. */
export class CoreContext {
  readonly options: ProtocolOptions;
  readonly id: NodeId;
  readonly table = new MemberTable();
  readonly system = new RumourQueue();
  readonly user = new RumourQueue();
  readonly health: LocalHealth;
  readonly realms: Realms;
  /** `stopped` means that an earlier node with this ID is alive. */
  phase: 'running' | 'leaving' | 'left' | 'stopped' = 'running';
  alive: Alive;
  /** Time, random source and output of the current step. */
  nowMs = 0;
  random: Random = () => 0.5;
  actions: CoreAction[] = [];
  #seq: number;
  #exchange = 0;
  #reserved: number;
  readonly #startedMs: number;
  readonly #room: number;

  constructor(self: SelfOptions, options: ProtocolOptions, nowMs: number) {
    this.options = options;
    this.id = self.id;
    this.nowMs = nowMs;
    this.#startedMs = nowMs;
    // Each run starts at a different number, so that a late ack for the previous run matches no ping.
    this.#seq = Math.imul(self.boot, SEQ_SPREAD) >>> 0;
    this.health = new LocalHealth(options.lifeguard.localHealth);
    this.alive = {
      type: 'alive',
      id: self.id,
      address: self.address,
      boot: self.boot,
      incarnation: self.incarnation,
      zone: self.zone ?? '',
      metadata: self.metadata ?? new Uint8Array(),
      versionMin: WIRE_VERSION,
      versionMax: self.admission === undefined ? WIRE_VERSION : TAGGING_VERSION,
    };
    this.#reserved = self.incarnation;
    const longestTag = self.admission === undefined ? '' : '/'.padEnd(1 + REALM_BYTES_MAX);
    this.#room = options.packetBytesMax - ENVELOPE_BYTES_MAX - payloadOverhead((self.cluster ?? '') + longestTag);
    this.realms = new Realms(this, self.admission);
  }

  /** Alive and suspect members, this node included. */
  get members(): number {
    return this.table.active.length + 1;
  }

  /** Retransmit limit of a rumour. Dead members count too, so that a failure does not lower it. */
  get retransmits(): number {
    return retransmitLimit(this.table.size + 1, this.options.retransmitMult);
  }

  get pushPullIntervalMs(): number {
    return pushPullIntervalMs(this.members, this.options.pushPullIntervalMs);
  }

  nextSeq(): number {
    this.#seq = (this.#seq + 1) % 2 ** 32;
    return this.#seq;
  }

  nextExchange(): number {
    return ++this.#exchange;
  }

  act(action: CoreAction): void {
    this.actions.push(action);
  }

  emit(event: MembershipEvent): void {
    this.actions.push({ type: 'event', event });
  }

  ignore(reason: IgnoredReason): void {
    this.actions.push({ type: 'ignored', reason });
  }

  /** Checks that an incarnation is plausible for a member, and counts a `far-future` drop if it is not. */
  isPossible(id: NodeId, incarnation: number): boolean {
    const known = id === this.id ? this.alive : this.table.get(id)?.alive;
    if (incarnation <= (known === undefined ? INCARNATION_MAX : known.incarnation + INCARNATION_JUMP_MAX)) return true;
    this.ignore('far-future');
    return false;
  }

  /** Sends `lead` and piggybacks as many rumours as fit. */
  send(to: Address, lead: readonly Message[]): void {
    if (this.system.size === 0 && this.user.size === 0) {
      this.#datagram(to, lead);
      return;
    }
    let room = this.#room;
    for (const message of lead) room -= messageBytes(message);
    const rumours: Rumour[] = [];
    this.#fill(room, rumours);
    this.#datagram(to, rumours.length === 0 ? lead : [...lead, ...rumours]);
  }

  /** Sends a packet of only rumours. Returns false if there are none. */
  sendRumours(to: Address): boolean {
    const rumours: Rumour[] = [];
    this.#fill(this.#room, rumours);
    if (rumours.length > 0) this.#datagram(to, rumours);
    return rumours.length > 0;
  }

  #datagram(to: Address, messages: readonly Message[]): void {
    const realm = this.realms.tagFor(to);
    this.act(realm === '' ? { type: 'send', to, messages } : { type: 'send', to, messages, realm });
  }

  /** Reserves up to half of the packet for user messages. */
  #fill(room: number, out: Rumour[]): void {
    const limit = this.retransmits;
    const forUser = Math.min(this.user.bytes, room >> 1);
    const half = MESSAGES_PER_PACKET_MAX >> 2;
    const left = this.system.take(room - forUser, half, limit, out) + forUser;
    this.user.take(left, half, limit, out);
  }

  /** Queues a rumour about a member for gossip. */
  spread(rumour: Exclude<Rumour, { type: 'user' }>): void {
    // Suspicions are keyed by accuser, because each confirmation counts. Any other rumour about a member replaces the
    // earlier ones.
    if (rumour.type === 'suspect') {
      this.system.put(`${rumour.id}\n${rumour.from}`, rumour, messageBytes(rumour));
      return;
    }
    const accusers = this.table.get(rumour.id)?.suspicion?.accusers ?? [];
    for (const accuser of accusers) this.system.drop(`${rumour.id}\n${accuser}`);
    this.system.put(rumour.id, rumour, messageBytes(rumour));
  }

  /** Raises this node's incarnation above `accused` and gossips it. */
  raise(accused: number, change: Partial<Pick<Alive, 'metadata'>> = {}): void {
    const incarnation = Math.max(this.alive.incarnation, accused) + 1;
    this.alive = { ...this.alive, ...change, incarnation };
    this.reserve();
    this.spread(this.alive);
  }

  /** Persists a range of incarnations ahead of their use. */
  reserve(): void {
    if (this.alive.incarnation + RESERVED / 2 < this.#reserved) return;
    this.#reserved = this.alive.incarnation + RESERVED;
    this.act({ type: 'persist', incarnation: this.#reserved });
  }

  /** The local state for a push-pull: this node's record first, then all others. */
  records(): MemberRecord[] {
    const state = this.phase === 'running' ? 'alive' : 'left';
    const records: MemberRecord[] = [{ alive: this.alive, state, ageMs: 0 }];
    for (const entry of this.table.values()) {
      const { alive, incarnation } = entry;
      // A suspect, dead or left state is sent with the incarnation that it applies to. An alive state is sent with the
      // incarnation that the member itself announced.
      const isAsAnnounced = incarnation === alive.incarnation || entry.state === 'alive';
      const record = isAsAnnounced ? alive : { ...alive, incarnation };
      records.push({ alive: record, state: entry.state, ageMs: this.nowMs - entry.stateSinceMs });
    }
    return records;
  }

  /** The public view of a member. */
  describe(entry: MemberEntry): Member {
    const { alive, udpMisses } = entry;
    return {
      id: alive.id,
      address: alive.address,
      zone: alive.zone,
      metadata: alive.metadata,
      state: entry.state,
      incarnation: entry.incarnation,
      boot: alive.boot,
      stateAgeMs: this.nowMs - entry.stateSinceMs,
      rttMs: entry.rttMs,
      udp: udpMisses < 0 ? 'unknown' : udpMisses < UDP_MISSES_MAX ? 'reachable' : 'unreachable',
      tcp: entry.tcp,
      suspectedBy: [...(entry.suspicion?.accusers ?? [])],
    };
  }

  /** The public view of this node. */
  describeSelf(): Member {
    const { id, address, zone, metadata, incarnation, boot } = this.alive;
    const state = this.phase === 'running' ? 'alive' : 'left';
    const stateAgeMs = this.nowMs - this.#startedMs;
    const common = { id, address, zone, metadata, incarnation, boot, state, stateAgeMs } as const;
    return { ...common, rttMs: 0, udp: 'reachable', tcp: 'reachable', suspectedBy: [] };
  }
}

/** A live member is reported as unreachable over UDP after this many consecutive pings without a direct ack. */
export const UDP_MISSES_MAX = 3;
