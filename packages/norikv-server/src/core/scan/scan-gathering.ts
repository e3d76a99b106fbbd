// The parts of a page that other nodes have. Every node that can be asked is asked at once for what it leads of the groups that are
// still open: nobody has to know who leads what, and who has just been elected is found as fast as who has led for long. What stays
// open (a leader has died, or does not answer) is asked for again, of all who do not have a question already, this node included.

import type { GroupId } from '../../domain/cluster/groups.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import {
  decodePartResponse,
  encodePartRequest,
  GroupSet,
  type PartRequest,
  type PartResponse,
} from '../../domain/peer-calls/scan-part.js';
import type { ScanQuery } from '../../ports/kv.js';
import type { StoredValue } from '../../ports/storage.js';
import type { ScanCoverage } from './scan-coverage.js';
import type { RunItem, ScanRun } from './scan-merge.js';
import type { PartContext } from './scan-part.js';
import { readPart } from './scan-part.js';

/** Two elections: who can be elected has been by then, and the caller may have more luck with another node. */
const GATHER_TIMEOUT_MS = 4_000;
/**
 * How long a node may take for its part. It doubles after a slow failure: older versions cannot end a part among
 * deleted or expired keys, and need the time to pass all of them.
 */
const PART_TIMEOUT_MS = 1_000;
const ROUND_MIN_MS = 25;
const ROUND_MAX_MS = 200;
const RETRY_AFTER_MS = 50;

/** What is asked of each node, but for the groups. */
export type PartTemplate = Omit<PartRequest, 'groups' | 'timeoutMs'>;

export class ScanGathering {
  readonly #parts: { readonly items: readonly RunItem[]; readonly resume: Uint8Array | undefined }[] = [];
  readonly #context: PartContext;
  readonly #query: ScanQuery;
  readonly #template: PartTemplate;
  readonly #coverage: ScanCoverage;
  /** Nodes that have a question, this one included. */
  readonly #inFlight = new Set<string>();
  /** By node, where it is no longer {@link PART_TIMEOUT_MS}. */
  readonly #timeoutsMs = new Map<string, number>();
  readonly #untilMs: number;
  #lastError: NodeError | undefined;
  #round = 0;
  #done = false;
  #wake: () => void = () => {};

  constructor(context: PartContext, query: ScanQuery, template: PartTemplate, coverage: ScanCoverage) {
    this.#context = context;
    this.#query = query;
    this.#template = template;
    this.#coverage = coverage;
    this.#untilMs = Math.min(query.deadlineMs, context.clock.monotonic() + GATHER_TIMEOUT_MS);
  }

  /** Asks all that can be asked for what is open. @param except groups that are not to be asked for */
  request(except: readonly GroupId[] = []): void {
    const { peers, router } = this.#context;
    if (this.#coverage.openCount <= except.length) return;
    const open = GroupSet.ofSize(router.groupCount);
    open.bits.set(this.#coverage.open.bits);
    for (const group of except) open.delete(group);
    const isStale = this.#template.consistency === 'stale_ok';
    const nodes = peers.reachable().filter((nodeId) => !this.#inFlight.has(nodeId));
    const chosen = isStale ? this.#hosts(nodes, open) : new Map(nodes.map((nodeId) => [nodeId, open]));
    for (const [nodeId, groups] of chosen) this.#requestFrom(nodeId, groups);
    this.#round++;
  }

  /** One node with a replica for each open group: another one each time. */
  #hosts(nodes: readonly string[], open: GroupSet): ReadonlyMap<string, GroupSet> {
    const { peers, router } = this.#context;
    const chosen = new Map<string, GroupSet>();
    for (const group of open) {
      const hosts = peers.hostsOf(group).filter((nodeId) => nodes.includes(nodeId));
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

  #requestFrom(nodeId: string, groups: GroupSet): void {
    const { peers, clock } = this.#context;
    const sentMs = clock.monotonic();
    const timeoutMs = Math.ceil(Math.min(this.#timeoutsMs.get(nodeId) ?? PART_TIMEOUT_MS, this.#untilMs - sentMs));
    if (timeoutMs <= 0) return;
    const request = encodePartRequest({ ...this.#template, groups, timeoutMs });
    const response = peers.scanPart(nodeId, request, timeoutMs);
    response.catch(() => {
      if (clock.monotonic() - sentMs > timeoutMs / 2) this.#timeoutsMs.set(nodeId, 2 * timeoutMs);
    });
    this.#track(nodeId, response.then(decodePartResponse));
  }

  /** This node may lead by now what it did not lead at first. */
  #readLocally(): void {
    const { peers, router } = this.#context;
    if (this.#inFlight.has(peers.nodeId)) return;
    const groups = GroupSet.ofSize(router.groupCount);
    for (const group of this.#coverage.open) groups.add(group);
    this.#track(peers.nodeId, readPart({ ...this.#template, groups, timeoutMs: PART_TIMEOUT_MS }, this.#context));
  }

  #track(nodeId: string, response: Promise<PartResponse>): void {
    this.#inFlight.add(nodeId);
    response.then(
      (part) => {
        this.#inFlight.delete(nodeId);
        if (!this.#done) this.#accept(nodeId, part);
        if (this.#coverage.openCount === 0) this.#wake();
      },
      (error: unknown) => {
        this.#inFlight.delete(nodeId);
        this.#lastError = asNodeError(error);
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
    const items: RunItem[] = [];
    for (const { key, value, version } of entries) {
      // Of a group that changed its leader meanwhile, what came first counts: two states of it must not be mixed.
      if (!isWhole && !taken.has(router.groupOf(key))) continue;
      items.push({ key, stored: { value, term: version.term, index: version.index, expiresAtMs: 0 } });
    }
    this.#parts.push({ items, resume });
  }

  noteFailure(error: NodeError): void {
    this.#lastError = error;
  }

  /** What comes from now on is of no use any more. */
  close(): void {
    this.#done = true;
  }

  /** Resolves with what other nodes have read when all groups are settled. @throws NodeError `UNAVAILABLE`, `DEADLINE_EXCEEDED`, `CANCELLED` */
  async finish(): Promise<readonly ScanRun[]> {
    for (let waitMs = ROUND_MIN_MS; this.#coverage.openCount > 0; waitMs = Math.min(2 * waitMs, ROUND_MAX_MS)) {
      await this.#wait(waitMs);
      if (this.#coverage.openCount === 0) break;
      if (this.#query.signal?.aborted === true) throw new NodeError('CANCELLED', 'The scan was cancelled.');
      if (this.#context.clock.monotonic() >= this.#untilMs) throw this.#failure();
      this.request();
      this.#readLocally();
    }
    return this.#parts.map(({ items, resume }) => new PartRun(items, resume));
  }

  #wait(ms: number): Promise<void> {
    const { clock } = this.#context;
    const { signal } = this.#query;
    return new Promise((resolve) => {
      const done = () => {
        timer.cancel();
        signal?.removeEventListener('abort', done);
        this.#wake = () => {};
        resolve();
      };
      const timer = clock.setTimer(Math.max(1, Math.min(ms, this.#untilMs - clock.monotonic())), done);
      signal?.addEventListener('abort', done);
      this.#wake = done;
    });
  }

  #failure(): NodeError {
    const count = this.#coverage.openCount;
    const [first] = this.#coverage.open;
    const silent = [...this.#inFlight].filter((nodeId) => nodeId !== this.#context.peers.nodeId);
    const why =
      silent.length > 0 ? `no answer from ${silent.join(', ')}` : (this.#lastError?.message ?? 'nobody leads them');
    const which = `${count} of the replication groups, group ${first} among them, could not be read in time: ${why}`;
    const options = this.#lastError === undefined ? {} : { cause: this.#lastError };
    return this.#context.clock.monotonic() >= this.#query.deadlineMs
      ? new NodeError('DEADLINE_EXCEEDED', `The deadline passed before the page was complete: ${which}.`, options)
      : new NodeError('UNAVAILABLE', `${which}. Try again when more nodes are up.`, {
          ...options,
          retryAfterMs: RETRY_AFTER_MS,
        });
  }
}

/** What another node has read. Nothing more of it can be had than that: the page ends where it does. */
class PartRun implements ScanRun {
  readonly items: readonly RunItem[];
  readonly exhausted = true;
  /** A bound, not an item: the key may be of a group that another node has served, and equal a key of that run. */
  readonly completeTo: Uint8Array | undefined;
  at = 0;

  constructor(items: readonly RunItem[], completeTo: Uint8Array | undefined) {
    this.items = items;
    this.completeTo = completeTo;
  }

  current(): StoredValue | undefined {
    return undefined;
  }

  refill(): void {}
}
