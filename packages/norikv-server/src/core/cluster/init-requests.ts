import type { Clock } from 'nori-io';
import type { ClusterSighting } from '../../domain/cluster/bootstrap.js';
import { NodeError } from '../../domain/node-error.js';
import { abortable, within } from '../time/waiting.js';

/** What a node without data tells clients and health checks. It names no node, because health checks are public. */
export const NO_CLUSTER = 'The node has no data and has found no cluster';
export const INIT_ADVICE =
  'To create a new cluster, run `norikv init` once. If the cluster has run before, do not: an unmounted data volume ' +
  'looks the same, so mount the volumes, restart their nodes, and start the other nodes';
/** The same for a node without data that has found its cluster, and waits for the members to admit it. */
export const MOUNT_ADVICE = 'This node has no data. If it has run before, mount its data volume and restart it';

interface OpenRequest {
  readonly outcome: PromiseWithResolvers<string>;
  /** The node has seen all initial members without a cluster since the request arrived. */
  hasSeenVacancy: boolean;
}

/** Since when, and for what, a node without data waits. */
export interface ClusterWait {
  readonly why: string;
  readonly sinceMs: number;
  readonly monotonicMs: number;
}

const exists = (evidence: string): NodeError =>
  new NodeError('ALREADY_EXISTS', `A cluster exists already: ${evidence}. No cluster was created.`);

/**
 * The open `norikv init` calls of a node, which `ClusterBootstrap` serves.
 *
 * Empty storage does not show whether a cluster is new or its volumes are unmounted, so only an operator's request
 * creates one. A request is never stored. It ends with its call, so it cannot create a cluster after a later restart.
 */
export class InitRequests {
  readonly #clock: Clock;
  readonly #open = new Set<OpenRequest>();
  #clusterId: string | undefined;
  #wait: ClusterWait | undefined;
  /** The node had no data when it found its cluster. */
  hasStartedEmpty = false;
  /** Called when a request arrives or ends. */
  onChange: () => void = () => {};

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Undefined unless the node has no data and is looking for its cluster. */
  get wait(): ClusterWait | undefined {
    return this.#wait;
  }

  /** Whether an open request allows a bootstrap. */
  get isRequested(): boolean {
    return this.#open.values().some(({ hasSeenVacancy }) => hasSeenVacancy);
  }

  /**
   * Resolves with the ID of the new cluster.
   * @throws NodeError `ALREADY_EXISTS`, `DEADLINE_EXCEEDED`, or the signal's reason
   */
  async request(waitMs: number, signal: AbortSignal): Promise<string> {
    if (this.#clusterId !== undefined) throw exists(`this node belongs to cluster ${this.#clusterId}`);
    const request: OpenRequest = { outcome: Promise.withResolvers(), hasSeenVacancy: false };
    this.#open.add(request);
    this.onChange();
    try {
      const clusterId = await within(this.#clock, waitMs, abortable(request.outcome.promise, signal));
      if (clusterId !== undefined) return clusterId;
      const why = this.#wait?.why ?? 'the node is starting';
      throw new NodeError(
        'DEADLINE_EXCEEDED',
        `The cluster was not complete after ${waitMs / 1000} s: ${why}. Correct that, and run \`norikv init\` again.`,
      );
    } finally {
      this.#open.delete(request);
      this.onChange();
    }
  }

  waitFor(why: string): void {
    this.#wait = { sinceMs: this.#clock.now(), monotonicMs: this.#clock.monotonic(), ...this.#wait, why };
  }

  /** All initial members respond, and none has a cluster. */
  onVacancy(): void {
    for (const request of this.#open) request.hasSeenVacancy = true;
  }

  /** Gossip shows a cluster that this node cannot join. */
  onSighting({ nodeId, address, clusterId }: ClusterSighting): void {
    // After a vacancy, it is the new cluster, which gossip has shown before a seed did.
    for (const request of this.#open.values().filter(({ hasSeenVacancy }) => !hasSeenVacancy)) {
      request.outcome.reject(exists(`node ${nodeId} at ${address} belongs to cluster ${clusterId}`));
    }
  }

  /** The node has found its cluster. */
  onCluster(clusterId: string): void {
    this.#clusterId = clusterId;
    this.hasStartedEmpty = this.#wait !== undefined;
    this.#wait = undefined;
    for (const { outcome, hasSeenVacancy } of this.#open) {
      if (hasSeenVacancy) outcome.resolve(clusterId);
      else outcome.reject(exists(`this node belongs to cluster ${clusterId}`));
    }
  }
}
