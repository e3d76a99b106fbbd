import type { PeerLag } from 'nori-raft';

/** At two samples a second, three seconds. They are counted, so that a pause of this process makes no peer late. */
const SAMPLES = 7;

type Sample = Pick<PeerLag, 'debtBytes' | 'acknowledgedBytes'>;

/**
 * Finds the peers that would need over three seconds to catch up. A limit in bytes misses them on a slow link, where a
 * few megabytes take a minute. A peer is late if it has owed, at every recent sample, more than it stored in all of them.
 */
export class LatePeers {
  #samples = new Map<string, Sample[]>();

  sample(lags: ReadonlyMap<string, Sample>): void {
    const before = this.#samples;
    this.#samples = new Map();
    for (const [nodeId, lag] of lags) this.#samples.set(nodeId, [...(before.get(nodeId) ?? []), lag].slice(-SAMPLES));
  }

  has(nodeId: string): boolean {
    const samples = this.#samples.get(nodeId) ?? [];
    if (samples.length < SAMPLES) return false;
    const storedBytes = samples.at(-1)!.acknowledgedBytes - samples[0]!.acknowledgedBytes;
    return samples.every(({ debtBytes }) => debtBytes > storedBytes);
  }
}
