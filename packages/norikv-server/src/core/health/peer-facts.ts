import type { Clock } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { MemberFacts } from '../../ports/health.js';
import type { NodeReport } from '../../ports/monitoring.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import { withFindings } from './state/cluster-facts.js';
import { keyOf } from './state/problem-kinds.js';

const CALL_TIMEOUT_MS = 2000;
/** Facts that differ only in their figures are sent at most this often. */
const FIGURES_MS = 4000;
const ROUNDING_MS = 1;

/** The request of the `report` peer call. */
export interface ReportRequest {
  /** Older history is omitted. */
  readonly sinceMs: number;
  /** The caller's. The callee then responds with its facts alone, unless it is of 0.8.0. */
  readonly facts?: MemberFacts;
}

export const encodeJson = (value: ReportRequest | MemberFacts): Uint8Array =>
  new TextEncoder().encode(JSON.stringify(value));

export const requestReport = async (
  peers: PeerCalls,
  nodeId: string,
  sinceMs: number,
  facts?: MemberFacts,
): Promise<NodeReport> => {
  const response = await peers.call(
    nodeId,
    PEER_METHOD.report,
    encodeJson({ sinceMs, ...(facts && { facts }) }),
    CALL_TIMEOUT_MS,
  );
  return JSON.parse(new TextDecoder().decode(response)) as NodeReport;
};

const withoutFigures = ({
  behind = [],
  snapshots: _,
  uptimeMs: _uptimeMs,
  findings = [],
  encryption,
  ...facts
}: MemberFacts): string =>
  JSON.stringify([
    facts,
    behind.map(({ peer }) => peer),
    findings.map(keyOf),
    encryption?.keys.map(({ isNeeded }) => isNeeded),
  ]);

interface Peer {
  /** Monotonic. */
  readonly sinceMs: number;
  facts?: MemberFacts;
  /** What the peer has, or is being sent. A peer of 0.8.0 takes no facts, and sends none by itself. */
  sent?: { readonly whole: string; readonly outline: string; readonly atMs: number } | undefined;
  isCalling?: boolean;
}

export interface PeerFactsDependencies {
  readonly clock: Pick<Clock, 'monotonic'>;
  /** Undefined while the node has no peer transport. */
  readonly calls: () => PeerCalls | undefined;
  /** The members to which this one has a working link, and for how long each has been connected. */
  readonly links: () => ReadonlyMap<MemberId, number>;
}

/**
 * Keeps the facts of the linked peers current, so that every member can assess the whole cluster.
 *
 * Polling would cost an idle cluster a call for each pair of members. Instead, a member calls a peer when its own facts
 * have changed, or when it has none of that peer. Both learn the other's facts from that call. The facts of a peer
 * end with the link to it, because its next connection may lead to a new process.
 */
export class PeerFacts {
  /** Grows whenever facts arrive. */
  revision = 0;
  readonly #deps: PeerFactsDependencies;
  readonly #peers = new Map<MemberId, Peer>();

  constructor(deps: PeerFactsDependencies) {
    this.#deps = deps;
  }

  current(): Map<MemberId, MemberFacts> {
    const links = this.#deps.links();
    const nowMs = this.#deps.clock.monotonic();
    const current = new Map<MemberId, MemberFacts>();
    for (const [id, { sinceMs, facts }] of this.#peers) {
      if (nowMs - sinceMs > (links.get(id) ?? -Infinity) + ROUNDING_MS) this.#peers.delete(id);
      else if (facts !== undefined) current.set(id, facts);
    }
    return current;
  }

  /** Call with every sample. */
  exchange(own: MemberFacts): void {
    const sent = {
      whole: JSON.stringify({ ...own, uptimeMs: 0 }),
      outline: withoutFigures(own),
      atMs: this.#deps.clock.monotonic(),
    };
    for (const id of this.#deps.links().keys()) {
      const peer = this.#peer(id);
      const { whole, outline, atMs = 0 } = peer.sent ?? {};
      const isDue = outline !== sent.outline || (whole !== sent.whole && sent.atMs - atMs >= FIGURES_MS);
      if (peer.isCalling || !isDue) continue;
      peer.isCalling = true;
      peer.sent = sent;
      void this.request(id, Number.MAX_SAFE_INTEGER, own).then((report) => {
        peer.isCalling = false;
        // The next sample repeats a call that has failed.
        if (report?.findings === undefined) peer.sent = undefined;
      });
    }
  }

  /** Asks a peer for its report, and keeps the facts in it. Undefined: it does not respond. */
  async request(id: MemberId, sinceMs: number, own?: MemberFacts): Promise<NodeReport | undefined> {
    const calls = this.#deps.calls();
    const peer = this.#peer(id);
    const report = calls && (await requestReport(calls, id, sinceMs, own).catch(() => undefined));
    if (report !== undefined)
      this.#accept(peer, withFindings({ lastBackupMs: report.backup?.timeMs, ...report }, report.problems));
    return report;
  }

  /** A peer has called. @param own what it receives in the response */
  onCall(id: MemberId, { facts }: ReportRequest, own: MemberFacts): void {
    const peer = this.#peer(id);
    if (facts !== undefined) this.#accept(peer, facts);
    // The peer may keep these facts, which may have passed by the next sample.
    if (peer.sent?.outline !== withoutFigures(own)) peer.sent = undefined;
  }

  #accept(peer: Peer, facts: MemberFacts): void {
    // A request and a response take different connections, so they can overtake each other.
    if (facts.uptimeMs < (peer.facts?.uptimeMs ?? 0)) return;
    peer.facts = facts;
    this.revision++;
  }

  #peer(id: MemberId): Peer {
    return this.#peers.getOrInsertComputed(id, () => ({ sinceMs: this.#deps.clock.monotonic() }));
  }
}
