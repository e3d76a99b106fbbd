import type { Address } from '../member.js';
import type { CoreContext } from './context.js';
import type { MemberEntry } from './member-table.js';
import type { Membership } from './membership.js';
import type { Ack, PushPull, PushPullReply, Refusal } from './messages.js';
import { ping, pingWithAccusation, setTcp } from './prober.js';

/** Maximum number of concurrent ID conflict checks. */
const CHECKS_MAX = 64;

type Exchange =
  | { readonly purpose: 'sync'; readonly peer: MemberEntry | undefined }
  | { readonly purpose: 'join'; readonly ticket: number; readonly wasAlone: boolean }
  /** Reads a seed's state to learn its realm before joining it. */
  | { readonly purpose: 'inspect'; readonly ticket: number; readonly to: Address }
  /** Reads a node's state without joining it, or greets a node of another realm. */
  | { readonly purpose: 'look'; readonly to: Address }
  | { readonly purpose: 'check'; readonly check: Check };

/** A pending ID conflict check: a ping to the member at another address that has the joining node's ID. */
interface Check {
  readonly stream: number;
  readonly request: PushPull;
  readonly entry: MemberEntry;
  readonly seq: number;
  readonly endMs: number;
}

/** Probe intervals from a join to the next push-pull. The gap then doubles until it reaches the normal interval. */
const SYNC_AFTER_JOIN = 3;

/**
 * Push-pull state synchronization over TCP. It runs on join, periodically with a random member, with an unknown sender
 * of a ping, and with a dead member that responds again. Also checks joins for ID conflicts.
 */
export class StateSync {
  readonly #c: CoreContext;
  readonly #membership: Membership;
  readonly #open = new Map<number, Exchange>();
  readonly #checks = new Set<Check>();
  /** Outstanding pings to dead members, by sequence number. */
  readonly #healing = new Map<number, MemberEntry>();
  #nextSyncMs: number;
  /** The shortened push-pull interval after a join. */
  #syncGapMs = Number.POSITIVE_INFINITY;
  #nextHealMs: number;
  #nextUnknownSyncMs = 0;

  constructor(context: CoreContext, membership: Membership, firstSyncMs: number, firstHealMs: number) {
    this.#c = context;
    this.#membership = membership;
    this.#nextSyncMs = firstSyncMs;
    this.#nextHealMs = firstHealMs;
  }

  get wakeMs(): number {
    let wakeMs = Math.min(this.#nextSyncMs, this.#nextHealMs);
    if (this.#checks.size > 0) for (const { endMs } of this.#checks) wakeMs = Math.min(wakeMs, endMs);
    return wakeMs;
  }

  tick(): void {
    const c = this.#c;
    if (c.nowMs >= this.#nextSyncMs) {
      this.#nextSyncMs = c.nowMs + Math.min(this.#syncGapMs, c.pushPullIntervalMs);
      this.#syncGapMs *= 2;
      this.#membership.prune();
      const [peer] = c.table.pick(1, c.random, ({ state }) => state === 'alive');
      if (peer !== undefined) this.#sync(peer.alive.address, peer);
    }
    if (c.nowMs >= this.#nextHealMs) {
      this.#nextHealMs = c.nowMs + c.options.healIntervalMs;
      this.#heal();
    }
    for (const check of this.#checks) if (c.nowMs >= check.endMs) this.#admit(check);
  }

  join(ticket: number, to: Address): void {
    const { realms } = this.#c;
    if (realms.own === '') this.#join(ticket, to);
    else this.#send(to, realms.viewRequest(), { purpose: 'inspect', ticket, to });
  }

  inspect(to: Address): void {
    const { realms } = this.#c;
    if (realms.own !== '') this.#send(to, realms.viewRequest(), { purpose: 'look', to });
  }

  #join(ticket: number, to: Address): void {
    this.#request(to, { join: true }, { purpose: 'join', ticket, wasAlone: this.#c.table.size === 0 });
  }

  /** Syncs with an unknown node that has pinged this one, at most once per probe interval. */
  syncWithUnknown(from: Address): void {
    const c = this.#c;
    if (c.nowMs < this.#nextUnknownSyncMs) return;
    this.#nextUnknownSyncMs = c.nowMs + c.options.probeIntervalMs;
    this.#sync(from, undefined);
  }

  /** Handles an incoming push-pull. */
  handleRequest(stream: number, request: PushPull): void {
    const c = this.#c;
    const [first] = request.records;
    if (first === undefined || c.phase !== 'running') return;
    if (c.realms.rejectsSender(first.alive)) {
      c.ignore('other-cluster');
      c.act({ type: 'reply', stream, message: { type: 'push-pull-reply', records: [] } });
      return;
    }
    if (request.join) {
      const { id, boot, address } = first.alive;
      if (id === c.id && boot !== c.alive.boot) {
        this.#refuse(stream, c.alive.address);
        return;
      }
      const entry = c.table.get(id);
      if (
        entry?.isActive &&
        entry.alive.boot !== boot &&
        entry.alive.address !== address &&
        !c.realms.ownsId(first.alive)
      ) {
        this.#check(stream, request, entry);
        return;
      }
    }
    this.#accept(stream, request);
  }

  reply(exchange: number, message: Ack | PushPullReply | Refusal): boolean {
    const open = this.#open.get(exchange);
    if (open === undefined) return false;
    this.#open.delete(exchange);
    const c = this.#c;
    if (open.purpose === 'check') {
      if (message.type === 'ack') this.ack(message);
    } else if (message.type === 'push-pull-reply' && c.realms.rejectsSender(message.records[0]?.alive)) {
      c.ignore('other-cluster');
      if ('ticket' in open) c.act({ type: 'join-failed', ticket: open.ticket, reason: 'failed' });
      // The reply to a greeting has no records, so it causes no further one.
      const greeting = c.realms.greetingFor(message.records[0]!.alive);
      if (greeting !== undefined && 'to' in open) this.#send(open.to, greeting, { purpose: 'look', to: open.to });
    } else if (open.purpose === 'look') {
      return true;
    } else if (message.type === 'push-pull-reply' && open.purpose === 'inspect') {
      this.#join(open.ticket, open.to);
    } else if (message.type === 'push-pull-reply' && open.purpose !== 'inspect') {
      if (open.purpose === 'sync' && open.peer !== undefined) setTcp(c, open.peer, true);
      const from = message.records[0]?.alive.id ?? c.id;
      this.#membership.merge(message.records, from, open.purpose === 'sync' || !open.wasAlone);
      if (open.purpose === 'join') {
        c.act({ type: 'joined', ticket: open.ticket, id: from });
        // Gossip alone can miss nodes that join concurrently, so sync again soon.
        const gapMs = SYNC_AFTER_JOIN * c.options.probeIntervalMs;
        this.#nextSyncMs = Math.min(this.#nextSyncMs, c.nowMs + gapMs);
        this.#syncGapMs = 2 * gapMs;
        // `merge` has raised the incarnation above any earlier run that the seed knew. Gossip it.
        if (!c.system.has(c.id)) c.spread({ ...c.alive });
      }
    } else if (open.purpose !== 'sync') {
      c.act({ type: 'join-failed', ticket: open.ticket, reason: message.type === 'refusal' ? message : 'failed' });
    }
    return true;
  }

  noReply(exchange: number, reason: 'failed' | 'no-answer'): boolean {
    const open = this.#open.get(exchange);
    if (open === undefined) return false;
    this.#open.delete(exchange);
    if ('ticket' in open) this.#c.act({ type: 'join-failed', ticket: open.ticket, reason });
    else if (open.purpose === 'sync' && open.peer !== undefined) setTcp(this.#c, open.peer, false);
    return true;
  }

  /** Handles the ack of a heal ping or a conflict check. Returns false for any other ack. */
  ack(ack: Ack): boolean {
    const c = this.#c;
    const dead = this.#healing.get(ack.seq);
    if (dead !== undefined && dead.id === ack.from) {
      this.#healing.delete(ack.seq);
      // Send this node's alive message over UDP too, in case TCP is blocked.
      c.send(dead.alive.address, [{ ...c.alive }]);
      this.#sync(dead.alive.address, undefined);
      return true;
    }
    for (const check of this.#checks) {
      if (check.seq !== ack.seq || check.entry.id !== ack.from) continue;
      // The old address may lead to the joining node itself, for example through a NAT.
      if (ack.boot === check.request.records[0]!.alive.boot) {
        this.#admit(check);
        return true;
      }
      this.#checks.delete(check);
      // Any other run that responds there is a conflict, even if it is not the known run.
      this.#refuse(check.stream, check.entry.alive.address);
      return true;
    }
    return false;
  }

  /** Pings a random dead member, with a probability such that the cluster sends about one ping per dead member. */
  #heal(): void {
    const c = this.#c;
    this.#healing.clear();
    const dead = c.table.inactive.filter(({ state }) => state === 'dead');
    if (dead.length === 0 || c.random() * c.members > dead.length) return;
    const entry = dead[Math.floor(c.random() * dead.length)]!;
    const seq = c.nextSeq();
    this.#healing.set(seq, entry);
    c.send(entry.alive.address, pingWithAccusation(c, entry, seq));
  }

  #sync(to: Address, peer: MemberEntry | undefined): void {
    this.#request(to, { join: false }, { purpose: 'sync', peer });
  }

  #request(to: Address, { join }: { readonly join: boolean }, exchange: Exchange): void {
    this.#send(to, { type: 'push-pull', join, records: this.#c.records() }, exchange);
  }

  #send(to: Address, message: PushPull, exchange: Exchange): void {
    const c = this.#c;
    const number = c.nextExchange();
    this.#open.set(number, exchange);
    c.act({ type: 'request', exchange: number, to, message, timeoutMs: c.options.streamTimeoutMs });
  }

  #accept(stream: number, request: PushPull): void {
    const c = this.#c;
    const reply: PushPullReply = { type: 'push-pull-reply', records: c.records() };
    this.#membership.merge(request.records, request.records[0]!.alive.id, true);
    c.act({ type: 'reply', stream, message: reply });
  }

  #check(stream: number, request: PushPull, entry: MemberEntry): void {
    const c = this.#c;
    if (this.#checks.size >= CHECKS_MAX) return;
    const seq = c.nextSeq();
    const check: Check = { stream, request, entry, seq, endMs: c.nowMs + c.options.probeIntervalMs };
    this.#checks.add(check);
    c.send(entry.alive.address, pingWithAccusation(c, entry, seq));
    const exchange = c.nextExchange();
    this.#open.set(exchange, { purpose: 'check', check });
    const { probeIntervalMs: timeoutMs } = c.options;
    c.act({ type: 'request', exchange, to: entry.alive.address, message: ping(c, entry, seq), timeoutMs });
  }

  /** No other holder of the ID has responded, so the joining node takes it. */
  #admit(check: Check): void {
    this.#checks.delete(check);
    this.#accept(check.stream, check.request);
  }

  #refuse(stream: number, address: Address): void {
    this.#c.act({ type: 'reply', stream, message: { type: 'refusal', reason: 'id-conflict', address } });
  }
}
