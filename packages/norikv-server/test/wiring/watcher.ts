// A consumer of a watch on a virtual cluster, and the writes that it watches.
import type { TxnWrite } from '../../src/domain/kv/txn.js';
import type { NodeError } from '../../src/domain/node-error.js';
import type { ChangeBatch, ChangeFeed, WatchQuery } from '../../src/ports/change-feed.js';
import type { VirtualCluster } from './virtual-cluster.js';

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const text = (data: Uint8Array): string => new TextDecoder().decode(data);

export interface WatchOptions extends Partial<Omit<WatchQuery, 'keys' | 'prefixes'>> {
  readonly keys?: readonly string[];
  readonly prefixes?: readonly string[];
}

export const queryOf = ({ keys = [], prefixes = [], ...rest }: WatchOptions): WatchQuery => ({
  keys: keys.map(bytes),
  prefixes: prefixes.map(bytes),
  initial: false,
  cursor: '',
  progressIntervalMs: 0,
  ...rest,
});

export const put = (key: string, value = '', ttlMs = 0): TxnWrite => ({
  kind: 'put',
  key: bytes(key),
  value: bytes(value),
  ttlMs,
});

export const remove = (key: string): TxnWrite => ({ kind: 'delete', key: bytes(key) });

/** Runs the transactions concurrently. A single write is one transaction. */
export const write = (
  cluster: VirtualCluster,
  nodeId: string,
  ...txns: readonly (TxnWrite | readonly TxnWrite[])[]
): Promise<unknown> => {
  const request = { identity: undefined, deadlineMs: cluster.clock.monotonic() + 20_000, cancelled: false };
  const run = (writes: TxnWrite | readonly TxnWrite[]) =>
    cluster.nodes[nodeId]!.forwarder!.txn({ ...request, txn: { checks: [], reads: [], writes: [writes].flat() } });
  return cluster.settle(Promise.all(txns.map(run)));
};

export class Watcher {
  readonly batches: ChangeBatch[] = [];
  readonly feed: ChangeFeed;
  error: NodeError | undefined;
  #batchesLeft: number;
  #isReading = false;

  /** @param batchesMax it stalls after so many batches */
  constructor(cluster: VirtualCluster, nodeId: string, options: WatchOptions, batchesMax = Number.POSITIVE_INFINITY) {
    this.feed = cluster.nodes[nodeId]!.service!.watch(queryOf(options));
    this.#batchesLeft = batchesMax;
    void this.#read();
  }

  get last(): ChangeBatch | undefined {
    return this.batches.at(-1);
  }

  get isSynced(): boolean {
    return this.last?.synced === true;
  }

  /** Each change as `kind key value`. */
  get changes(): string[] {
    const all = this.batches.flatMap(({ changes }) => changes);
    return all.map(({ kind, key, value }) => `${kind} ${text(key)} ${text(value)}`.trim());
  }

  /** The keys and values that the batches add up to. */
  get state(): Record<string, string> {
    let state: Record<string, string> = {};
    for (const { reset, changes } of this.batches) {
      if (reset) state = {};
      for (const { kind, key, value } of changes) {
        if (kind === 'put') state[text(key)] = text(value);
        if (kind === 'delete' || kind === 'expire') delete state[text(key)];
      }
    }
    return state;
  }

  resume(batchesMax = Number.POSITIVE_INFINITY): void {
    this.#batchesLeft = batchesMax;
    if (!this.#isReading) void this.#read();
  }

  async #read(): Promise<void> {
    this.#isReading = true;
    try {
      for (; this.#batchesLeft > 0; this.#batchesLeft--) this.batches.push(await this.feed.next());
    } catch (error) {
      this.error = error as NodeError;
    }
    this.#isReading = false;
  }
}

/** Opens a watch, and waits until it is synced. @throws NodeError why it has failed instead */
export const syncedWatcher = async (
  cluster: VirtualCluster,
  nodeId: string,
  options: WatchOptions,
): Promise<Watcher> => {
  const watcher = new Watcher(cluster, nodeId, options);
  await cluster.until(() => watcher.isSynced || watcher.error !== undefined, 10);
  if (watcher.error !== undefined) throw watcher.error;
  return watcher;
};

/** A hash tag whose group has this node as its preferred leader. */
export const keyLedBy = (cluster: VirtualCluster, nodeId: string): string => {
  const { router, cluster: runtime } = cluster.nodes[nodeId]!.parts!;
  const tags = Array.from({ length: 100 }, (_, i) => `{${i}}`);
  const found = tags.find((tag) => runtime!.peers.membersOf(router!.groupOf(bytes(tag)))[0] === nodeId);
  if (found === undefined) throw new Error(`${nodeId} leads nothing. Set leaderPlacement to spread.`);
  return found;
};
