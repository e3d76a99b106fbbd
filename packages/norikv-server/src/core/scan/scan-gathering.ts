import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { ReadIndex } from '../../domain/peer-calls/read-indexes.js';
import {
  decodePartResponse,
  encodePartRequest,
  GroupSet,
  type PartRequest,
  type PartResponse,
} from '../../domain/peer-calls/scan-part.js';
import { LEADER_WAIT_MS } from '../../domain/timing.js';
import type { ScanQuery } from '../../ports/kv.js';
import { shareOf } from './part-limits.js';
import type { ScanCoverage } from './scan-coverage.js';
import { joinParts, type Part } from './scan-merge.js';
import type { CoordinatorContext } from './scan-part.js';
import { readPart } from './scan-part.js';

/** Long enough for two elections. After that the caller is better off trying another node. */
const GATHER_TIMEOUT_MS = LEADER_WAIT_MS;
/** How long another worker of this node may take for a part, before the leaders are asked and that worker is avoided. */
const DELEGATED_MS_MAX = 1_000;
/** A member that has not responded for so long may be frozen, and its groups may have a new leader. */
const OVERDUE_MS = 250;
const ROUND_MIN_MS = 25;
const ROUND_MAX_MS = 200;
const RETRY_AFTER_MS = 50;

/** The fields that the requests to all nodes share. */
export type PartTemplate = Omit<PartRequest, 'groups' | 'timeoutMs' | 'indexes'>;

/**
 * Collects the parts of a page from other nodes.
 *
 * It sends the set of open groups to all reachable nodes at once, and each reads those that it leads. The coordinator
 * therefore needs no leader table, and finds a newly elected leader as fast as an old one. Groups that stay open, as
 * after a leader's failure, are requested again from every node without a request in flight, including this one. A
 * change of leader ends the pause before that.
 *
 * A group is not requested again while a request for it is in flight and not overdue: under load, that would only add
 * work. Stale reads are the exception, because another replica can serve them instead of the slow one.
 *
 * A leader gets all the time that is left. It waits for the locks that precede its barrier, and a repeated request would
 * wait for newer ones.
 */
export class ScanGathering {
  readonly #parts: Part[] = [];
  /** The resume keys of the parts that reached their share of the page. */
  readonly #fullAt = new Set<Uint8Array>();
  readonly #context: CoordinatorContext;
  readonly #query: ScanQuery;
  readonly #template: PartTemplate;
  readonly #coverage: ScanCoverage;
  /** The nodes with a request in flight, possibly including this one. */
  readonly #inFlight = new Map<string, { readonly groups: GroupSet; readonly sentMs: number }>();
  readonly #untilMs: number;
  #lastError: NodeError | undefined;
  /** The nodes that have responded with `CORRUPTION`. One that does so again was the only choice for its group. */
  readonly #corruptNodes = new Set<string>();
  #corruption: NodeError | undefined;
  /** Whether some groups have been requested only from a worker of this node so far. */
  #hasDelegated = false;
  #round = 0;
  #done = false;
  #wake: () => void = () => {};

  constructor(context: CoordinatorContext, query: ScanQuery, template: PartTemplate, coverage: ScanCoverage) {
    this.#context = context;
    this.#query = query;
    this.#template = template;
    this.#coverage = coverage;
    this.#untilMs = Math.min(query.deadlineMs, context.clock.monotonic() + GATHER_TIMEOUT_MS);
  }

  /** Requests groups from another worker of this node. Their leaders are asked only for those that it leaves open. */
  delegate(memberId: string, groups: readonly GroupId[], indexes: readonly ReadIndex[], onTimeout: () => void): void {
    const wanted = GroupSet.ofSize(this.#context.router.groupCount);
    for (const group of groups) wanted.add(group);
    const its = indexes.filter(({ group }) => wanted.has(group));
    this.#hasDelegated = true;
    this.#requestFrom(memberId, wanted, its, onTimeout);
  }

  /**
   * Requests the open groups from the reachable nodes.
   * @param except groups to leave out
   */
  request(except: readonly GroupId[] = []): void {
    const { peers, router } = this.#context;
    const open = GroupSet.ofSize(router.groupCount);
    open.bits.set(this.#coverage.open.bits);
    for (const group of except) open.delete(group);
    if (open.size === 0) return;
    const isStale = this.#template.consistency === 'stale_ok';
    const nodes = peers.reachable().filter((nodeId) => !this.#inFlight.has(nodeId));
    const chosen = isStale ? this.#hosts(nodes, open) : new Map(nodes.map((nodeId) => [nodeId, open]));
    for (const [nodeId, groups] of chosen) this.#requestFrom(nodeId, groups);
    this.#round++;
  }

  get #mustAskLeaders(): boolean {
    return this.#hasDelegated && this.#inFlight.size === 0;
  }

  /** Whether each open group is part of a request that is in flight and not overdue. */
  #isMerelyLate(): boolean {
    if (this.#template.consistency === 'stale_ok') return false;
    const nowMs = this.#context.clock.monotonic();
    const awaited = [...this.#inFlight.values()].filter(({ sentMs }) => nowMs - sentMs < OVERDUE_MS);
    return [...this.#coverage.open].every((group) => awaited.some(({ groups }) => groups.has(group)));
  }

  /** For stale reads: picks one replica's node for each open group, a different one in each round. */
  #hosts(nodes: readonly string[], open: GroupSet): ReadonlyMap<string, GroupSet> {
    const { peers, router } = this.#context;
    const chosen = new Map<string, GroupSet>();
    for (const group of open) {
      const hosts = peers.membersOf(group).filter((nodeId) => nodes.includes(nodeId));
      const nodeId = hosts[this.#round % Math.max(1, hosts.length)];
      if (nodeId === undefined) continue;
      let groups = chosen.get(nodeId);
      if (groups === undefined) {
        groups = GroupSet.ofSize(router.groupCount);
        chosen.set(nodeId, groups);
      }
      groups.add(group);
    }
    return chosen;
  }

  #requestFrom(nodeId: string, groups: GroupSet, indexes: readonly ReadIndex[] = [], onTimeout?: () => void): void {
    const { peers, clock } = this.#context;
    const sentMs = clock.monotonic();
    const timeoutMs = Math.ceil(Math.min(onTimeout ? DELEGATED_MS_MAX : GATHER_TIMEOUT_MS, this.#untilMs - sentMs));
    if (timeoutMs <= 0) return;
    const request = encodePartRequest({ ...this.#template, groups, timeoutMs, indexes });
    const response = peers.scanPart(nodeId, request, timeoutMs);
    response.catch(() => {
      if (clock.monotonic() - sentMs >= OVERDUE_MS) onTimeout?.();
    });
    this.#track(nodeId, groups, response.then(decodePartResponse));
  }

  /** This node may have become the leader of an open group since the scan began. */
  #readLocally(): void {
    const { peers, router, clock } = this.#context;
    if (this.#inFlight.has(peers.nodeId)) return;
    const groups = GroupSet.ofSize(router.groupCount);
    for (const group of this.#coverage.open) groups.add(group);
    const timeoutMs = Math.ceil(this.#untilMs - clock.monotonic());
    const part = readPart({ ...this.#template, groups, timeoutMs }, this.#context);
    this.#track(peers.nodeId, groups, part);
  }

  #track(nodeId: string, groups: GroupSet, response: Promise<PartResponse>): void {
    this.#inFlight.set(nodeId, { groups, sentMs: this.#context.clock.monotonic() });
    response.then(
      (part) => {
        this.#inFlight.delete(nodeId);
        if (!this.#done) this.#accept(nodeId, part);
        // The plan may have taken this member for the leader of the groups that it did not serve. Forget that hint.
        if (this.#hasDelegated && part.served.size < groups.size) {
          for (const group of groups) if (!part.served.has(group)) this.#context.leaders.forget(group, nodeId);
        }
        if (this.#coverage.openCount === 0 || this.#mustAskLeaders) this.#wake();
      },
      (error: unknown) => {
        this.#inFlight.delete(nodeId);
        this.#lastError = asNodeError(error);
        if (this.#mustAskLeaders) this.#wake();
        if (this.#lastError.code !== 'CORRUPTION') return;
        if (this.#corruptNodes.has(nodeId)) this.#corruption = this.#lastError;
        this.#corruptNodes.add(nodeId);
      },
    );
  }

  #accept(nodeId: string, { served, blank, resume, entries }: PartResponse): void {
    for (const group of blank) this.#coverage.blank(group, nodeId);
    const taken = GroupSet.ofSize(this.#context.router.groupCount);
    let count = 0;
    let isWhole = true;
    for (const group of served) {
      if (this.#coverage.serve(group)) {
        taken.add(group);
        count++;
      } else isWhole = false;
    }
    if (count === 0) return;
    const { router } = this.#context;
    // If two nodes have read a group, only the first counts. Two states of one group must not be mixed.
    const accepted = isWhole ? entries : entries.filter(({ key }) => taken.has(router.groupOf(key)));
    const share = shareOf(this.#template.limit, served.size / router.groupCount);
    if (resume !== undefined && entries.length >= share) this.#fullAt.add(resume);
    this.#parts.push({ entries: accepted, resume });
  }

  /** Whether a part ended at `key` because it had its share of the entries. */
  wasFullAt(key: Uint8Array | undefined): boolean {
    return key !== undefined && this.#fullAt.has(key);
  }

  noteFailure(error: NodeError): void {
    this.#lastError = error;
  }

  /** Ignores later responses. */
  close(): void {
    this.#done = true;
  }

  /**
   * Resolves with the remote parts once every group is covered.
   * @throws NodeError `UNAVAILABLE`, `DEADLINE_EXCEEDED`, `CANCELLED`, `CORRUPTION`
   */
  async finish(): Promise<Part> {
    const { leaders } = this.#context;
    let { revision } = leaders;
    let waitMs = ROUND_MIN_MS;
    while (this.#coverage.openCount > 0) {
      if (!this.#mustAskLeaders) await this.#wait(waitMs);
      if (this.#coverage.openCount === 0) break;
      if (this.#query.signal?.aborted === true) throw new NodeError('CANCELLED', 'The scan was cancelled.');
      if (this.#corruption !== undefined) throw this.#corruption;
      if (this.#context.clock.monotonic() >= this.#untilMs) throw this.#failure();
      const hasNewLeader = revision !== leaders.revision;
      if (!hasNewLeader && this.#isMerelyLate()) continue;
      revision = leaders.revision;
      this.#hasDelegated = false;
      this.request();
      this.#readLocally();
      waitMs = hasNewLeader ? ROUND_MIN_MS : Math.min(2 * waitMs, ROUND_MAX_MS);
    }
    return joinParts(this.#parts, this.#template.reverse);
  }

  #wait(ms: number): Promise<void> {
    const { clock, leaders } = this.#context;
    const { signal } = this.#query;
    return new Promise((resolve) => {
      const done = () => {
        timer.cancel();
        unsubscribe?.();
        signal?.removeEventListener('abort', done);
        this.#wake = () => {};
        resolve();
      };
      const timer = clock.setTimer(Math.max(1, Math.min(ms, this.#untilMs - clock.monotonic())), done);
      signal?.addEventListener('abort', done);
      // Every page passes through the first, short wait, so only longer waits subscribe to changes of leader.
      const unsubscribe = ms > ROUND_MIN_MS ? leaders.onChange(done) : undefined;
      this.#wake = done;
    });
  }

  #failure(): NodeError {
    const count = this.#coverage.openCount;
    const [first] = this.#coverage.open;
    const silent = [...this.#inFlight.keys()].filter((nodeId) => nodeId !== this.#context.peers.nodeId);
    const why =
      silent.length > 0 ? `no response from ${silent.join(', ')}` : (this.#lastError?.message ?? 'no leader was found');
    const which = `${count} of the Raft groups, including group ${first}, could not be read in time: ${why.replace(/\.$/, '')}`;
    const options = this.#lastError === undefined ? {} : { cause: this.#lastError };
    return this.#context.clock.monotonic() >= this.#query.deadlineMs
      ? new NodeError('DEADLINE_EXCEEDED', `The deadline passed before the page was complete: ${which}.`, options)
      : new NodeError('UNAVAILABLE', `${which}. Retry when more nodes are up.`, {
          ...options,
          retryAfterMs: RETRY_AFTER_MS,
        });
  }
}
