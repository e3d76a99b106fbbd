import type { NodeId } from '../member.js';
import { NACK_WAIT_MAX_MS } from '../wire/limits.js';
import { type CoreContext, UDP_MISSES_MAX } from './context.js';
import type { MemberEntry } from './member-table.js';
import type { Membership } from './membership.js';
import type { Ack, Message, Nack, Ping, PingRequest, Suspect } from './messages.js';

/** Fraction of the remaining time that an indirect prober waits before it sends a nack, so that it arrives in time. */
const NACK_WAIT_SHARE = 0.8;

interface Probe {
  readonly entry: MemberEntry;
  /** True for an extra probe of a suspect, outside the round. */
  readonly isRecheck: boolean;
  readonly seq: number;
  readonly startedMs: number;
  readonly timeoutMs: number;
  readonly deadlineMs: number;
  /** The indirect probers and their responses. Undefined until the direct ping times out. */
  helpers: Map<NodeId, 'nack' | 'silent'> | undefined;
  tcp: 'failed' | 'no-answer' | 'off';
  tcpExchange: number;
  done: boolean;
}

/**
 * The failure detector. It probes one member per interval:
 *
 *     ping ──(timeout)──▶ indirect probes and TCP ping ──(rest of the interval)──▶ suspect
 *
 * An ack on any path ends the probe. Suspects get extra probes outside the round. The local health multiplier stretches
 * both the interval and the timeout.
 */
export class Prober {
  readonly #c: CoreContext;
  readonly #membership: Membership;
  #probe: Probe | undefined;
  #nextMs: number;
  #wasRecheck = false;

  constructor(context: CoreContext, membership: Membership, firstMs: number) {
    this.#c = context;
    this.#membership = membership;
    this.#nextMs = firstMs;
  }

  get wakeMs(): number {
    const probe = this.#probe;
    if (probe === undefined || probe.done || probe.helpers !== undefined) return this.#nextMs;
    return probe.startedMs + probe.timeoutMs;
  }

  tick(): void {
    const { nowMs } = this.#c;
    const probe = this.#probe;
    if (probe !== undefined && !probe.done) {
      if (nowMs >= probe.deadlineMs) this.#fail(probe);
      else if (probe.helpers === undefined && nowMs >= probe.startedMs + probe.timeoutMs) this.#probeIndirectly(probe);
    }
    if (nowMs >= this.#nextMs) this.#start();
  }

  /** Discards the current probe after a local pause, and repeats it. The missing ack proves nothing. */
  drop(): void {
    const probe = this.#probe;
    if (probe === undefined || probe.done) return;
    this.#probe = undefined;
    if (probe.isRecheck) probe.entry.suspicion?.restart(this.#c.nowMs);
    else this.#c.table.probeAgain();
    this.#nextMs = this.#c.nowMs;
  }

  ack(ack: Ack): boolean {
    const probe = this.#probe;
    if (probe === undefined || probe.seq !== ack.seq || probe.entry.id !== ack.from) return false;
    const { entry } = probe;
    this.#membership.onAck(entry, ack);
    if (ack.via === '') {
      const rttMs = this.#c.nowMs - probe.startedMs;
      entry.rttMs = rttMs;
      this.#heard(entry);
      if (!probe.done) this.#succeed(probe, 'direct', rttMs);
    } else if (!probe.done) {
      probe.helpers?.delete(ack.via);
      this.#missed(entry);
      this.#succeed(probe, 'helper');
    }
    return true;
  }

  nack(nack: Nack): void {
    const probe = this.#probe;
    if (probe?.seq === nack.seq && probe.helpers?.has(nack.from)) probe.helpers.set(nack.from, 'nack');
  }

  /** Handles the result of a TCP ping. */
  tcp(exchange: number, answer: Ack | 'failed' | 'no-answer'): void {
    const probe = this.#probe;
    if (probe === undefined || probe.tcpExchange !== exchange) return;
    const answered = typeof answer !== 'string' && answer.from === probe.entry.id;
    setTcp(this.#c, probe.entry, answered);
    if (!answered) probe.tcp = typeof answer === 'string' ? answer : 'failed';
    else {
      this.#membership.onAck(probe.entry, answer);
      if (probe.done) return;
      this.#missed(probe.entry);
      this.#succeed(probe, 'tcp');
    }
  }

  #start(): void {
    const c = this.#c;
    const { options, nowMs } = c;
    const intervalMs = options.probeIntervalMs * c.health.factor;
    this.#nextMs = nowMs + intervalMs;
    this.#probe = undefined;
    const suspect = this.#suspectToRecheck();
    this.#wasRecheck = suspect !== undefined;
    const entry = suspect ?? c.table.nextToProbe(c.random);
    if (entry === undefined) return;
    const seq = c.nextSeq();
    this.#probe = {
      entry,
      isRecheck: this.#wasRecheck,
      seq,
      startedMs: nowMs,
      timeoutMs: options.probeTimeoutMs * c.health.factor,
      deadlineMs: this.#nextMs,
      helpers: undefined,
      tcp: options.tcpFallback ? 'no-answer' : 'off',
      tcpExchange: -1,
      done: false,
    };
    c.send(entry.alive.address, pingWithAccusation(c, entry, seq));
  }

  /** A suspect that is due for a recheck. At most every second probe is a recheck, so the round keeps moving. */
  #suspectToRecheck(): MemberEntry | undefined {
    const c = this.#c;
    if (this.#wasRecheck || !c.options.recheckSuspects) return undefined;
    let first: MemberEntry | undefined;
    for (const entry of c.table.suspects) {
      const checkMs = entry.suspicion?.nextCheckMs ?? Number.POSITIVE_INFINITY;
      if (checkMs <= c.nowMs && checkMs < (first?.suspicion?.nextCheckMs ?? Number.POSITIVE_INFINITY)) first = entry;
    }
    first?.suspicion?.checked(c.nowMs);
    return first;
  }

  #probeIndirectly(probe: Probe): void {
    const c = this.#c;
    const { entry, seq } = probe;
    const leftMs = probe.deadlineMs - c.nowMs;
    const request: PingRequest = {
      type: 'ping-request',
      seq,
      target: entry.id,
      address: entry.alive.address,
      boot: expectedBoot(entry),
      incarnation: entry.incarnation,
      waitMs: Math.min(NACK_WAIT_MAX_MS, Math.floor(leftMs * NACK_WAIT_SHARE)),
      from: c.id,
    };
    const helpers = pickIndirectProbers(c, entry);
    probe.helpers = new Map(helpers.map(({ id }) => [id, 'silent']));
    for (const helper of helpers) c.send(helper.alive.address, [request]);
    if (!c.options.tcpFallback) return;
    probe.tcpExchange = c.nextExchange();
    const message = ping(c, entry, seq);
    const { tcpExchange: exchange } = probe;
    c.act({ type: 'request', exchange, to: entry.alive.address, message, timeoutMs: leftMs * 0.95 });
  }

  #succeed(probe: Probe, result: 'direct' | 'helper' | 'tcp', rttMs?: number): void {
    probe.done = true;
    this.#c.health.change(-1);
    this.#c.act(rttMs === undefined ? { type: 'probed', result } : { type: 'probed', result, rttMs });
  }

  #fail(probe: Probe): void {
    const c = this.#c;
    const { entry } = probe;
    probe.done = true;
    c.act({ type: 'probed', result: 'failed' });
    const answers = probe.helpers ?? new Map<NodeId, 'nack' | 'silent'>();
    let nacks = 0;
    for (const answer of answers.values()) if (answer === 'nack') nacks++;
    // Each missing nack lowers the local health. Without indirect probers, the failed probe itself does.
    c.health.change(answers.size === 0 ? 1 : answers.size - nacks);
    if (!entry.isActive || c.table.get(entry.id) !== entry) return;
    const { id, incarnation } = entry;
    const accusation: Suspect = { type: 'suspect', id, incarnation, from: c.id, helpers: answers.size, nacks };
    const helpers = [...answers].map(([helper, answer]) => ({ id: helper, answer }));
    this.#membership.suspect(accusation, { timeoutMs: probe.timeoutMs, helpers, tcp: probe.tcp });
  }

  #heard(entry: MemberEntry): void {
    const wasUnreachable = entry.udpMisses >= UDP_MISSES_MAX;
    entry.udpMisses = 0;
    if (wasUnreachable)
      this.#c.emit({ type: 'reachability', member: this.#c.describe(entry), path: 'udp', now: 'reachable' });
  }

  #missed(entry: MemberEntry): void {
    entry.udpMisses = Math.max(0, entry.udpMisses) + 1;
    if (entry.udpMisses !== UDP_MISSES_MAX) return;
    this.#c.emit({ type: 'reachability', member: this.#c.describe(entry), path: 'udp', now: 'unreachable' });
  }
}

/** Records whether a member is reachable over TCP. */
export function setTcp(c: CoreContext, entry: MemberEntry, answered: boolean): void {
  const now = answered ? 'reachable' : 'unreachable';
  if (entry.tcp === now) return;
  const isNews = entry.tcp !== 'unknown' || !answered;
  entry.tcp = now;
  if (isNews) c.emit({ type: 'reachability', member: c.describe(entry), path: 'tcp', now });
}

/** Builds a ping for the known run of a member. */
export function ping(c: CoreContext, entry: MemberEntry, seq: number): Ping {
  const { id: target, incarnation } = entry;
  return { type: 'ping', seq, target, boot: expectedBoot(entry), incarnation, from: c.id };
}

/**
 * The boot number to put in a ping. It is 0 if this node has missed the member's latest alive message, which makes the
 * member resend it.
 */
function expectedBoot({ alive, incarnation, state }: MemberEntry): number {
  return state === 'alive' && alive.incarnation < incarnation ? 0 : alive.boot;
}

/** A ping preceded by the accusation against its target, so that the ack is a refutation (Lifeguard's buddy system). */
export function pingWithAccusation(c: CoreContext, entry: MemberEntry, seq: number): Message[] {
  const message = ping(c, entry, seq);
  const accusation = accusationOf(c, entry);
  return accusation === undefined ? [message] : [accusation, message];
}

/** The suspect, dead or left message for a member's current state, if any. */
export function accusationOf(c: CoreContext, entry: MemberEntry): Message | undefined {
  const { id, incarnation, state } = entry;
  if (state === 'suspect' && c.options.lifeguard.buddy) {
    return { type: 'suspect', id, incarnation, from: c.id, helpers: 0, nacks: 0 };
  }
  if (state === 'dead') return { type: 'dead', id, incarnation, from: c.id, suspectedBy: [] };
  return state === 'left' ? { type: 'left', id, incarnation } : undefined;
}

/** Picks indirect probers from as many zones as possible, so that a fault in one zone is not blamed on the target. */
function pickIndirectProbers(c: CoreContext, target: MemberEntry): MemberEntry[] {
  const { indirectProbes } = c.options;
  const isUsable = (entry: MemberEntry) => entry !== target && entry.state === 'alive';
  const candidates = c.table.pick(3 * indirectProbes, c.random, isUsable);
  const zones = new Set([c.alive.zone]);
  const near: MemberEntry[] = [];
  const far: MemberEntry[] = [];
  for (const entry of candidates) {
    (zones.has(entry.alive.zone) ? near : far).push(entry);
    zones.add(entry.alive.zone);
  }
  return [...far, ...near].slice(0, indirectProbes);
}
