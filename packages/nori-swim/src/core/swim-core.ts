import { checkOptions } from '../check-options.js';
import type { Address, MemberState, NodeId, SwimView } from '../member.js';
import type { ProtocolOptions } from '../protocol-options.js';
import { DEFAULT_PROTOCOL } from '../protocol-options.js';
import { messageBytes } from '../wire/message-size.js';
import { CoreContext, type SelfOptions } from './context.js';
import { IndirectProber } from './indirect-prober.js';
import type { MemberEntry } from './member-table.js';
import { Membership } from './membership.js';
import { MessageWindow } from './message-window.js';
import type { Ack, MemberRecord, Message, Ping, StreamRequest, UserMessage } from './messages.js';
import { accusationOf, Prober } from './prober.js';
import { StateSync } from './state-sync.js';
import type { CoreAction, CoreInput, Random } from './step.js';

/**
 * SWIM with Lifeguard as a deterministic state machine, without sockets, timers, clock or randomness of its own. The
 * driver calls {@link step} with each input, performs the returned actions, and sends a `tick` at {@link nextWakeMs}.
 * Times are milliseconds of any monotonic clock.
 *
 * If every member sent heartbeats to every other, the traffic would grow with the square of the cluster, and one bad
 * link would make a healthy member look dead. In SWIM each member probes one other per period, and spreads what it
 * learns as *rumours* on those messages. For example, A gets no ack from B, and asks others to probe B. If they fail
 * too, A spreads that B is *suspect*. If B hears that in time, it refutes it with a higher *incarnation* number.
 * Otherwise it is declared dead. Lifeguard makes a member that is slow itself wait longer before it accuses others.
 *
 * Each step:
 * 1. Detects a local pause. If the step is much later than `nextWakeMs`, the current probe is discarded and suspicion
 *    timeouts restart, because this node could not have received acks.
 * 2. Applies the input. Rumours update the member table (`Membership`), acks complete probes (`Prober`), ping-requests
 *    start indirect probes (`IndirectProber`), and push-pulls merge state (`StateSync`).
 * 3. Runs the due timers: suspicion timeouts, nacks, the next probe, periodic sync and gossip.
 *
 * Invariants (SPEC.md has the full list):
 * - Within one incarnation, a member only moves along alive, suspect, dead, left.
 * - Only a member itself creates a new incarnation. It refutes an accusation by exceeding the accused one.
 * - A node transmits a rumour at most as often as the retransmit limit, and no datagram exceeds `packetBytesMax`.
 * - The same inputs, times and random numbers produce the same actions.
 */
export class SwimCore {
  readonly #c: CoreContext;
  readonly #membership: Membership;
  readonly #prober: Prober;
  readonly #indirectProber: IndirectProber;
  readonly #stateSync: StateSync;
  #nextGossipMs = 0;
  #messageSeq = 0;
  /** When the next step is due. Pause detection measures lateness against it. */
  #dueMs: number;
  /** While leaving: the time at which to stop gossiping the departure. */
  #leaveUntilMs = Number.POSITIVE_INFINITY;

  /**
   * @param random also staggers the first probes of nodes that start together
   * @param known initial members; they count as alive and are not gossiped
   */
  constructor(
    self: SelfOptions,
    options: ProtocolOptions,
    nowMs: number,
    random: Random,
    known: readonly MemberRecord[] = [],
  ) {
    checkOptions('SwimCore', self, [
      'id',
      'address',
      'boot',
      'incarnation',
      'zone',
      'metadata',
      'cluster',
      'admission',
    ]);
    checkOptions('SwimCore', options, Object.keys(DEFAULT_PROTOCOL));
    this.#c = new CoreContext(self, options, nowMs);
    this.#c.random = random;
    this.#membership = new Membership(this.#c);
    const { probeIntervalMs, pushPullIntervalMs, healIntervalMs } = options;
    this.#prober = new Prober(this.#c, this.#membership, nowMs + random() * probeIntervalMs);
    this.#indirectProber = new IndirectProber(this.#c);
    const syncMs = nowMs + random() * pushPullIntervalMs;
    const healMs = nowMs + random() * healIntervalMs;
    this.#stateSync = new StateSync(this.#c, this.#membership, syncMs, healMs);
    for (const { alive } of known) if (alive.id !== self.id) this.#c.table.addForNextRound(alive, nowMs);
    this.#dueMs = this.#wakeMs();
  }

  /** The latest time for the next step. */
  get nextWakeMs(): number {
    return this.#dueMs;
  }

  get id(): NodeId {
    return this.#c.id;
  }

  get address(): Address {
    return this.#c.alive.address;
  }

  get incarnation(): number {
    return this.#c.alive.incarnation;
  }

  get phase(): CoreContext['phase'] {
    return this.#c.phase;
  }

  get localHealth(): number {
    return this.#c.health.score;
  }

  get pendingRumours(): number {
    return this.#c.system.size + this.#c.user.size;
  }

  /** Number of user messages in the gossip queue. */
  get pendingMessages(): number {
    return this.#c.user.size;
  }

  /** The live entries of all other members. Do not modify them. */
  entries(): IterableIterator<Readonly<MemberEntry>> {
    return this.#c.table.values();
  }

  entry(id: NodeId): Readonly<MemberEntry> | undefined {
    return this.#c.table.get(id);
  }

  /** Number of alive or suspect members, including this node. */
  get activeCount(): number {
    return this.#c.members;
  }

  /** How many other members are in each state. */
  counts(): Record<MemberState, number> {
    const counts: Record<MemberState, number> = { alive: 0, suspect: 0, dead: 0, left: 0 };
    for (const { state } of this.#c.table.values()) counts[state]++;
    return counts;
  }

  /** This node's view of the cluster at `nowMs`. */
  view(nowMs: number): SwimView {
    const c = this.#c;
    c.nowMs = Math.max(c.nowMs, nowMs);
    const others = [...c.table.values()].map((entry) => c.describe(entry));
    return { self: c.describeSelf(), others, localHealth: c.health.score, pendingRumours: this.pendingRumours };
  }

  /** This node's own record, as in a push-pull. */
  record(): MemberRecord {
    return { alive: this.#c.alive, state: 'alive', ageMs: 0 };
  }

  /** Processes one input and returns the actions to perform. `nowMs` must never decrease. */
  step(input: CoreInput, nowMs: number, random: Random): CoreAction[] {
    const c = this.#c;
    c.nowMs = nowMs;
    c.random = random;
    c.actions = [];
    if (c.phase !== 'stopped' && c.phase !== 'left') {
      this.#detectPause();
      this.#take(input);
      if (c.phase === 'running' || c.phase === 'leaving') this.#tick();
    }
    // A shortened suspicion can put the deadline in the past. Clamp it, so that it is not mistaken for a pause.
    this.#dueMs = Math.max(nowMs, this.#wakeMs());
    const { actions } = c;
    c.actions = [];
    return actions;
  }

  #take(input: CoreInput): void {
    const c = this.#c;
    switch (input.type) {
      case 'tick':
        return;
      case 'packet':
        this.#packet(input.messages, input.from, input.realm ?? '');
        return;
      case 'request':
        this.#request(input.stream, input.message);
        return;
      case 'reply':
        if (input.message.type === 'ack' && !c.realms.isFromKnownRun(input.message)) {
          this.#take({ type: 'no-reply', exchange: input.exchange, reason: 'failed' });
          return;
        }
        if (input.message.type === 'ack' && c.isPossible(input.message.from, input.message.incarnation)) {
          this.#prober.tcp(input.exchange, input.message);
        }
        this.#stateSync.reply(input.exchange, input.message);
        return;
      case 'no-reply':
        this.#prober.tcp(input.exchange, input.reason);
        this.#stateSync.noReply(input.exchange, input.reason);
        return;
      case 'inspect':
        this.#stateSync.inspect(input.to);
        return;
      case 'join':
        c.reserve();
        this.#stateSync.join(input.ticket, input.to);
        return;
      case 'leave':
        this.#leave();
        return;
      case 'broadcast':
        this.#broadcast(input.data);
        return;
      case 'metadata':
        // A new incarnation would revive a node that is leaving.
        if (c.phase === 'running') c.raise(0, { metadata: input.metadata });
        c.realms.refresh();
        return;
      case 'loop-delay': {
        // Each half probe timeout of event loop lag lowers the local health by one, up to two.
        const unit = c.options.probeTimeoutMs / 2;
        c.health.change(Math.min(2, Math.floor(input.delayMs / unit)));
      }
    }
  }

  #packet(messages: readonly Message[], from: Address, realm: string): void {
    const { realms } = this.#c;
    const usable = realms.screen(messages, from, realm);
    if (usable.length === 0 && messages.length > 0) this.#c.ignore('other-cluster');
    realms.untaggedSender = realm === '' ? from : undefined;
    for (const message of usable) this.#message(message, from);
    realms.untaggedSender = undefined;
  }

  #message(message: Message, from: Address): void {
    if ('incarnation' in message && !this.#c.isPossible(subjectOf(message), message.incarnation)) return;
    switch (message.type) {
      case 'ping':
        this.#ping(message, from);
        return;
      case 'ack':
        if (this.#prober.ack(message) || this.#membership.ack(message) || this.#stateSync.ack(message)) return;
        this.#indirectProber.ack(message);
        return;
      case 'nack':
        this.#prober.nack(message);
        return;
      case 'ping-request':
        this.#indirectProber.request(message, from);
        return;
      case 'alive':
        if (this.#c.realms.admits(message)) this.#membership.alive(message);
        return;
      case 'suspect':
        this.#membership.suspect(message);
        return;
      case 'dead':
        this.#membership.dead(message);
        return;
      case 'left':
        this.#membership.left(message);
        return;
      case 'user':
        this.#user(message);
        return;
      case 'conflict':
        this.#membership.conflict(message);
        return;
    }
  }

  #ping(ping: Ping, from: Address): void {
    const c = this.#c;
    if (ping.target !== c.id) {
      c.ignore('misdirected');
      return;
    }
    const ack = this.#ackFor(ping);
    const sender = c.table.get(ping.from);
    const accusation = sender === undefined ? undefined : accusationOf(c, sender);
    const lead: Message[] = accusation === undefined ? [ack] : [accusation, ack];
    // Correct a sender that expects an earlier run or incarnation.
    if (ping.boot !== c.alive.boot || ping.incarnation < c.alive.incarnation) lead.push({ ...c.alive });
    c.send(from, lead);
    if (sender === undefined && ping.from !== c.id) this.#stateSync.syncWithUnknown(from);
  }

  #ackFor(ping: Ping): Ack {
    const c = this.#c;
    const isFormerSelf = ping.boot !== c.alive.boot && ping.incarnation >= c.alive.incarnation;
    if (isFormerSelf && c.phase === 'running') c.raise(ping.incarnation);
    const { boot, incarnation } = c.alive;
    return { type: 'ack', seq: ping.seq, from: c.id, boot, incarnation, via: '' };
  }

  #request(stream: number, message: StreamRequest): void {
    if (message.type === 'push-pull') {
      this.#stateSync.handleRequest(stream, message);
      return;
    }
    if (message.target !== this.#c.id || !this.#c.realms.isForThisRun(message)) {
      this.#c.ignore('misdirected');
      return;
    }
    if (!this.#c.isPossible(message.target, message.incarnation)) return;
    this.#c.act({ type: 'reply', stream, message: this.#ackFor(message) });
  }

  #broadcast(data: Uint8Array): void {
    const c = this.#c;
    const seq = ++this.#messageSeq;
    this.#enqueueUserMessage({ type: 'user', from: c.id, boot: c.alive.boot, seq, data });
  }

  #user(message: UserMessage): void {
    const c = this.#c;
    if (message.from === c.id) return;
    const sender = c.table.get(message.from);
    if (sender === undefined) {
      c.ignore('unknown-origin');
      return;
    }
    if (sender.messages === undefined || sender.messages.boot < message.boot) {
      sender.messages = new MessageWindow(message.boot, message.seq);
    }
    if (sender.messages.boot !== message.boot || !sender.messages.accept(message.seq)) return;
    c.emit({ type: 'message', from: message.from, data: message.data });
    this.#enqueueUserMessage(message);
  }

  #enqueueUserMessage(message: UserMessage): void {
    const c = this.#c;
    if (c.user.size >= c.options.messagesMax) {
      c.ignore('messages-full');
      return;
    }
    c.user.put(`${message.from}\n${message.boot}\n${message.seq}`, message, messageBytes(message));
  }

  #leave(): void {
    const c = this.#c;
    if (c.phase !== 'running') return;
    c.phase = 'leaving';
    c.spread({ type: 'left', id: c.id, incarnation: c.alive.incarnation });
    // Long enough for the rumour to reach its retransmit limit.
    const rounds = Math.ceil(c.retransmits / Math.min(c.options.gossipNodes, Math.max(1, c.table.active.length)));
    this.#leaveUntilMs = c.nowMs + (rounds + 1) * c.options.gossipIntervalMs;
  }

  #tick(): void {
    const c = this.#c;
    this.#membership.tick();
    this.#indirectProber.tick();
    if (c.phase === 'running') {
      this.#prober.tick();
      this.#stateSync.tick();
    }
    if (this.pendingRumours > 0 && c.nowMs >= this.#nextGossipMs) this.#gossip();
    if (c.phase !== 'leaving') return;
    if (c.nowMs < this.#leaveUntilMs && c.table.active.length > 0 && c.system.has(c.id)) return;
    c.phase = 'left';
    c.act({ type: 'left' });
  }

  #gossip(): void {
    const c = this.#c;
    const { gossipIntervalMs, gossipNodes, gossipToDeadMs } = c.options;
    this.#nextGossipMs = c.nowMs + gossipIntervalMs;
    const dying = c.table.inactive.filter(
      ({ state, stateSinceMs }) => state === 'dead' && c.nowMs - stateSinceMs < gossipToDeadMs,
    );
    const targets = c.table.pick(gossipNodes, c.random, () => true);
    // Add at most one recently dead member, with the same probability as an active one. It goes last, because
    // transmissions are limited and live members need them more.
    if (c.random() * (c.table.active.length + dying.length) < gossipNodes * dying.length) {
      targets.push(dying[Math.floor(c.random() * dying.length)]!);
    }
    for (const { alive } of targets) if (!c.sendRumours(alive.address)) return;
  }

  /** A very late step means that this node was paused, not that the others were silent. */
  #detectPause(): void {
    const c = this.#c;
    const lateMs = c.nowMs - this.#dueMs;
    // The threshold scales with local health, so a node that is always late still completes its probes.
    if (!c.options.pauseDetection || lateMs < (c.options.probeTimeoutMs * c.health.factor) / 2) return;
    c.health.change(1);
    this.#prober.drop();
    this.#indirectProber.clear();
    this.#membership.restartSuspicions();
    c.emit({ type: 'paused', pausedMs: lateMs });
  }

  #wakeMs(): number {
    const c = this.#c;
    if (c.phase === 'left' || c.phase === 'stopped') return Number.POSITIVE_INFINITY;
    const gossipMs = this.pendingRumours > 0 ? this.#nextGossipMs : Number.POSITIVE_INFINITY;
    const wakeMs = Math.min(gossipMs, this.#membership.deadlineMs, this.#indirectProber.wakeMs);
    if (c.phase === 'leaving') return Math.min(wakeMs, this.#leaveUntilMs);
    return Math.min(wakeMs, this.#prober.wakeMs, this.#stateSync.wakeMs);
  }
}

/** The member whose incarnation a message carries. */
function subjectOf(message: Extract<Message, { readonly incarnation: number }>): NodeId {
  if (message.type === 'ping' || message.type === 'ping-request') return message.target;
  return message.type === 'ack' ? message.from : message.id;
}
