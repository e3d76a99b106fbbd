import type { Address, Member, NodeId } from '../member.js';
import type { MembershipEvent } from '../membership-events.js';
import type { MemberEntry, MemberTable } from './member-table.js';
import type { Ack, Alive, Message, Ping, PushPull } from './messages.js';
import type { RumourQueue } from './rumour-queue.js';
import type { Random } from './step.js';

/** The `versionMax` of a member that reads tagged datagrams. */
export const TAGGING_VERSION = 2;

/** What a member announces about itself. */
export type Announcement = Pick<Member, 'id' | 'address' | 'boot' | 'metadata'>;

/** Application callbacks that decide who belongs to the cluster. They must not throw or call back into the node. */
export interface AdmissionPolicy {
  /** The realm that this metadata names, at most 32 bytes; empty if it names none yet. */
  realmOf(metadata: Uint8Array): string;
  /** Whether a new run at another address may replace a member that is alive or suspect. Default: yes. */
  mayReplace?(known: Member, candidate: Announcement): boolean;
  /** Whether a joining node takes its id without a check of the member that has it. Default: no. */
  ownsId?(candidate: Announcement): boolean;
  /** Whether this node stops when an earlier node with its id is alive. Default: yes. */
  yieldsId?(): boolean;
  /** Whether a member of another realm that this node has contacted also learns of this node. Default: no. */
  greets?(realm: string, ownRealm: string): boolean;
  /** Reports each contact with another realm. `member` is the sender, if it announced itself. */
  onForeign?(realm: string, address: Address, member?: Announcement): void;
}

/** The part of the core's context that {@link Realms} uses. */
interface RealmContext {
  readonly id: NodeId;
  readonly alive: Alive;
  readonly table: MemberTable;
  readonly system: RumourQueue;
  readonly nowMs: number;
  readonly random: Random;
  describe(entry: MemberEntry): Member;
  emit(event: MembershipEvent): void;
}

/**
 * Separates clusters that share a cluster name. A member's realm is derived from its metadata and may be set later.
 *
 * - A member of another realm is never added to the table, so it is never probed or gossiped about.
 * - Datagrams are tagged with the sender's realm. Those of another realm are dropped.
 * - Untagged datagrams come from members without a realm, or without an admission policy. Their accusations count
 *   only if they come from such a member's address, and an ack only if it names the known run.
 * - A join reads the seed's state first, because a seed without a policy merges whatever it is sent.
 */
export class Realms {
  readonly #c: RealmContext;
  readonly #policy: AdmissionPolicy | undefined;
  /** This node's realm; empty while it has none, and then nothing is foreign. */
  own = '';
  /** The sender of the untagged datagram that is being handled: responses to it are untagged too. */
  untaggedSender: Address | undefined;

  constructor(context: RealmContext, policy: AdmissionPolicy | undefined) {
    this.#c = context;
    this.#policy = policy;
    this.refresh();
  }

  get yieldsId(): boolean {
    return this.#policy?.yieldsId?.() ?? true;
  }

  ownsId(candidate: Alive): boolean {
    return this.#policy?.ownsId?.(candidate) ?? false;
  }

  /** Rereads this node's metadata, and forgets the members that are foreign from now on. */
  refresh(): void {
    const realm = this.#realmOf(this.#c.alive);
    if (realm === this.own) return;
    this.own = realm;
    for (const { alive } of [...this.#c.table.values()]) if (this.#isForeign(alive)) this.#forget(alive);
  }

  /** Whether a record may be merged. */
  admits(record: Alive): boolean {
    if (this.#policy === undefined) return true;
    const c = this.#c;
    if (this.#isForeign(record)) {
      // A member without a realm has chosen another one.
      this.#forget(record);
      return false;
    }
    if (this.own !== '' && record.id === c.id)
      return record.boot === c.alive.boot || this.#realmOf(record) === this.own;
    const entry = c.table.get(record.id);
    if (!entry?.isActive || entry.alive.boot === record.boot || entry.alive.address === record.address) return true;
    return this.#policy.mayReplace?.(c.describe(entry), record) ?? true;
  }

  /** Whether the sender of a view belongs to another realm; reports it if so. */
  rejectsSender(sender: Alive | undefined): boolean {
    if (sender === undefined || !this.#isForeign(sender)) return false;
    this.#forget(sender);
    this.#policy?.onForeign?.(this.#realmOf(sender), sender.address, sender);
    return true;
  }

  /** The tag of a datagram to this address; empty for none. */
  tagFor(to: Address): string {
    if (this.own === '' || to === this.untaggedSender) return '';
    const here = [...this.#c.table.values()].filter(({ alive }) => alive.address === to);
    return here.some(({ alive }) => !this.#tags(alive)) ? '' : this.own;
  }

  /** The messages of a datagram that may be used. */
  screen(messages: readonly Message[], from: Address, tag: string): readonly Message[] {
    if (tag !== '' && tag !== this.own) {
      if (this.own !== '') this.#policy?.onForeign?.(tag, from);
      return [];
    }
    if (tag !== '' || this.own === '') return messages;
    const isMember = this.#c.table.active.some(({ alive }) => alive.address === from && !this.#tags(alive));
    const knowsUs = messages.some((message) => message.type === 'ping' && message.boot === this.#c.alive.boot);
    return messages.filter((message) => {
      if (message.type === 'ack') return this.isFromKnownRun(message);
      if (isMember || message.type === 'alive' || message.type === 'nack') return true;
      return knowsUs && (message.type === 'ping' || ('id' in message && message.id === this.#c.id));
    });
  }

  /** Whether an untagged ack comes from the member itself, not from a namesake that took over its address. */
  isFromKnownRun({ from, boot }: Ack): boolean {
    return this.own === '' || this.#c.table.get(from)?.alive.boot === boot;
  }

  /** Whether a ping over TCP, which has no tag, is meant for this run. Boot 0 asks for any run. */
  isForThisRun({ boot }: Ping): boolean {
    return this.own === '' || boot === 0 || boot === this.#c.alive.boot;
  }

  /** What makes a foreign member report this node. Undefined if the policy forbids it, or the member would merge it. */
  greetingFor(member: Alive): PushPull | undefined {
    if (!this.#tags(member) || !this.#policy?.greets?.(this.#realmOf(member), this.own)) return undefined;
    const alive = { ...this.#c.alive };
    return { type: 'push-pull', join: false, records: [{ alive, state: 'left', ageMs: Number.MAX_SAFE_INTEGER }] };
  }

  /** A request for a view that changes nothing at the receiver: its only record is too old to be merged. */
  viewRequest(): PushPull {
    const alive = { ...this.#c.alive, incarnation: 0, metadata: new Uint8Array() };
    return { type: 'push-pull', join: false, records: [{ alive, state: 'left', ageMs: Number.MAX_SAFE_INTEGER }] };
  }

  #realmOf({ metadata }: Alive): string {
    return this.#policy?.realmOf(metadata) ?? '';
  }

  #isForeign(record: Alive): boolean {
    if (this.own === '') return false;
    const realm = this.#realmOf(record);
    return realm !== '' && realm !== this.own;
  }

  #tags(alive: Alive): boolean {
    return alive.versionMax >= TAGGING_VERSION && this.#realmOf(alive) !== '';
  }

  /** Removes this run of a member from the table; a member of this realm with the same id stays. */
  #forget({ id, boot }: Alive): void {
    const c = this.#c;
    const entry = c.table.get(id);
    if (entry?.alive.boot !== boot) return;
    const wasActive = entry.isActive;
    c.table.setState(entry, 'left', c.nowMs, c.random);
    c.table.remove(entry);
    c.system.drop(id);
    if (wasActive) c.emit({ type: 'leave', member: c.describe(entry) });
  }
}
