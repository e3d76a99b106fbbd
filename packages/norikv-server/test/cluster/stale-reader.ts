// Sends stale reads to random nodes over REST and checks them. A read returns a value that was written. Versions never
// go backwards within one process of an initial member. A bounded read includes every write acknowledged before the
// bound.
import { type Rng, sleep } from 'nori-testkit';
import type { ServerCluster } from './server-cluster.js';
import { isNewer, type Observations, textOfVersion } from './store-client.js';

/** Three heartbeats, which healthy followers can meet. */
const MAX_STALENESS_MS = 900;
/** The slowest rate of a node's clock. */
const SLOWEST_RATE = 0.95;

interface Seen {
  readonly start: number;
  readonly term: number;
  readonly index: number;
}

const TIMEOUT_MS = 2000;

export class StaleReader {
  /** Values that were read. */
  readonly values = new Set<string>();
  readonly violations: string[] = [];
  completed = 0;
  /** Successful reads that had a staleness bound. */
  bounded = 0;
  readonly #cluster: ServerCluster;
  readonly #observations: Observations;
  readonly #seen = new Map<string, Seen>();

  constructor(cluster: ServerCluster, observations: Observations) {
    this.#cluster = cluster;
    this.#observations = observations;
  }

  /** Resolves with the value, null if the key is absent, or undefined if the read failed. */
  async read(number: number, key: string, maxStalenessMs = 0): Promise<string | null | undefined> {
    const least = this.#observations.newestBefore(key, performance.now() - maxStalenessMs / SLOWEST_RATE);
    const start = this.#cluster.starts[number]!;
    let response: Response;
    let value: string;
    try {
      const path = `/kv/${encodeURIComponent(key)}?consistency=stale_ok`;
      const bound = maxStalenessMs === 0 ? '' : `&max_staleness_ms=${maxStalenessMs}`;
      response = await this.#cluster.fetch(number, `${path}${bound}`, { signal: AbortSignal.timeout(TIMEOUT_MS) });
      value = await response.text();
    } catch {
      return undefined;
    }
    if (response.status === 404) this.completed++;
    if (response.status !== 200) return response.status === 404 ? null : undefined;
    this.completed++;
    this.values.add(value);
    const [term = 0, index = 0] = (response.headers.get('norikv-version') ?? '').split('.').map(Number);
    if (maxStalenessMs > 0) {
      this.bounded++;
      if (least !== undefined && isNewer(least, { term, index })) {
        this.violations.push(
          `n${number} has ${term}.${index} for ${key}, ${textOfVersion(least)} is older than the bound`,
        );
      }
    }
    // Any worker may have received the request, and one without a replica forwards it to the leader.
    if (this.#cluster.workers > 1) return value;
    // So does a node that has joined, until it installs a snapshot, which is older than the leader's last response.
    if (this.#cluster.joined.has(number)) return value;
    const at = `${number}/${key}`;
    const before = this.#seen.get(at);
    if (before !== undefined && before.start === start && (before.term - term || before.index - index) > 0) {
      this.violations.push(
        `n${number} has ${value} (${term}.${index}) for ${key} after ${before.term}.${before.index}`,
      );
    }
    // A bounded read may have been forwarded to the leader, which is ahead of this replica. If the node restarted
    // during the read, either process may have responded.
    if (maxStalenessMs === 0 && this.#cluster.starts[number] === start) this.#seen.set(at, { start, term, index });
    return value;
  }

  async run(rng: Rng, keys: readonly string[], isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      await this.read(rng.pick(this.#cluster.numbers), rng.pick(keys), rng.chance(0.5) ? MAX_STALENESS_MS : 0);
      await sleep(rng.int(20));
    }
  }
}
