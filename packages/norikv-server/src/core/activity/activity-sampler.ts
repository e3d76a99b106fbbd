import type { Clock } from 'nori-io';
import { NodeError } from '../../domain/node-error.js';
import { SAMPLE_MS_MAX } from '../../ports/activity.js';
import { sleep } from '../time/waiting.js';
import { ActivitySample } from './activity-sample.js';

const SAMPLES_MAX = 8;

/**
 * Lets an admin see which keys and clients are busy, without statistics that every request would pay for.
 *
 * 1. The member that is asked starts a sample on every member (activity-survey.ts).
 * 2. While one runs, `GuardedNode` adds each request of a client to it, and `ContentionControl` each conflict. A
 *    forwarded request thus counts once, on the member that knows its sender.
 * 3. Each member responds with its busiest rows and its present queues, and the first one adds them up.
 */
export class ActivitySampler {
  /** Undefined while no sample runs, which is all that a request then reads. */
  running: readonly ActivitySample[] | undefined = undefined;
  readonly #clock: Clock;
  readonly #random: () => number;
  readonly #closed = new AbortController();

  constructor(clock: Clock, random: () => number) {
    this.#clock = clock;
    this.#random = random;
  }

  /** @throws NodeError */
  async sample(durationMs: number): Promise<ActivitySample> {
    const { running = [] } = this;
    if (running.length >= SAMPLES_MAX) {
      const message = `${SAMPLES_MAX} samples are running, which is the limit. Retry when one has ended.`;
      throw new NodeError('RESOURCE_EXHAUSTED', message);
    }
    const sample = new ActivitySample(this.#random);
    this.running = [...running, sample];
    try {
      await sleep(this.#clock, Math.min(durationMs, SAMPLE_MS_MAX), this.#closed.signal);
      return sample;
    } finally {
      const others = this.running.filter((each) => each !== sample);
      this.running = others.length > 0 ? others : undefined;
    }
  }

  /** Ends the samples, which would delay a shutdown. */
  close(): void {
    this.#closed.abort(new NodeError('UNAVAILABLE', 'The node is shutting down. Ask another node.'));
  }
}
