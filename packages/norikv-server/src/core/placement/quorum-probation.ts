import { FAILOVER_MS } from '../../domain/timing.js';
import { type LinkMonitor, ROUND_MS } from '../cluster/link-monitor.js';

/** The loss of the quorum is noticed within so many rounds of the last leadership. */
const LED_ROUNDS = FAILOVER_MS / ROUND_MS;
/** After so many rounds in which small probes pass, the size of the others is the likely cause. */
const CONTACT_ROUNDS = 4;

export interface QuorumProbationDependencies {
  readonly links: Pick<LinkMonitor, 'round' | 'others' | 'isPresent' | 'isMajority' | 'probeFullSize'>;
  readonly quorum: { readonly isLost: boolean };
  /** The peers to which this node has an open connection. */
  readonly connected: () => readonly string[];
}

/**
 * Keeps leaderships from returning to a node that has lost them because it heard no majority, although one was running.
 * Its connections may be back only until the next large packet blocks them. So the probation lasts until a probe of
 * full size has reached a majority of the hosts, and has returned.
 */
export class QuorumProbation {
  readonly #deps: QuorumProbationDependencies;
  #ledRound = Number.NEGATIVE_INFINITY;
  /** Undefined unless the node is on probation. */
  #probes: Map<string, 'pending' | 'passed'> | undefined;
  #contactRounds = 0;

  constructor(deps: QuorumProbationDependencies) {
    this.#deps = deps;
  }

  /** `silent`: no majority responds. `large`: it does, but only to small probes. Undefined: no probation. */
  get fault(): 'silent' | 'large' | undefined {
    if (this.#probes === undefined) return undefined;
    return this.#contactRounds >= CONTACT_ROUNDS ? 'large' : 'silent';
  }

  onRound(isLeading: boolean): void {
    const { links, quorum, connected } = this.#deps;
    if (isLeading) this.#ledRound = links.round;
    const isDeposed = quorum.isLost && !isLeading && links.round - this.#ledRound <= LED_ROUNDS;
    if (this.#probes === undefined && isDeposed && links.isMajority(connected())) {
      this.#probes = new Map();
      this.#contactRounds = 0;
    }
    const probes = this.#probes;
    if (probes === undefined) return;
    const running = links.others.filter((id) => links.isPresent(id));
    if (!links.isMajority(running)) this.#probes = undefined;
    else if (!quorum.isLost) {
      // A node that has won an election since may have its probes queued behind entries.
      if (!isLeading) this.#contactRounds++;
      for (const id of running) if (!probes.has(id)) void this.#probe(id, probes);
    }
  }

  async #probe(nodeId: string, probes: Map<string, 'pending' | 'passed'>): Promise<void> {
    const { links } = this.#deps;
    probes.set(nodeId, 'pending');
    if (await links.probeFullSize(nodeId, { bothWays: true })) probes.set(nodeId, 'passed');
    else probes.delete(nodeId);
    const passed = [...probes].flatMap(([id, state]) => (state === 'passed' ? id : []));
    if (this.#probes === probes && links.isMajority(passed)) this.#probes = undefined;
  }
}
