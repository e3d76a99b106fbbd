import type { HealthInput } from '../core/health/health-input.js';
import type { MemberFacts } from '../ports/health.js';
import type { NodeStatus } from '../ports/kv.js';
import type { NodeReport } from '../ports/monitoring.js';

/** The stages of a teardown, in order. Within a stage, subsystems close in the order of their start. */
const STAGES = [
  'sampling',
  'monitors',
  // Work that may wait for the disk. A graceful stop goes on meanwhile, and waits for it before `store`.
  'background',
  // Streams that the drain would wait for.
  'streams',
  // Before the drain, so that the listeners can still redirect clients to the new leaders.
  'leaderships',
  // Waiting requests that the drain would wait for.
  'waiters',
  'listeners',
  // What has served the last requests from the store.
  'readers',
  'gossip',
  'store',
  'tasks',
  'cluster',
  'telemetry',
  'directory',
] as const;

export interface Stop {
  /** False after a failed start, which does not transfer leaderships, drain, leave gossip or flush. */
  readonly isGraceful: boolean;
  /** The node starts again after a split. That is not graceful, but lets the last responses reach their clients. */
  readonly isRestart?: boolean;
  /** When the stop began, on the monotonic clock. */
  readonly sinceMs: number;
}

/** Returns a promise only if the next step must wait for it. */
type Close = ((stop: Stop) => Promise<unknown> | undefined) | ((stop: Stop) => void);

/** What the node needs to know of a subsystem that has started. */
export interface Subsystem {
  readonly close?: { readonly [Stage in (typeof STAGES)[number]]?: Close };
  /** Its input to the health checks, every few seconds. */
  sample?(): Partial<HealthInput>;
  /** Its fields of the node's status, of its report, and of the facts that it sends to its peers. */
  status?(): Partial<NodeStatus>;
  report?(): Partial<NodeReport>;
  facts?(): Partial<MemberFacts>;
}

/** A subsystem with the object that later ones build on. */
export interface Served<Part> extends Subsystem {
  readonly part: Part;
}

/** The subsystems of one node, in the order of their start. A graceful stop and a failed start close the same list. */
export class Subsystems {
  readonly #started: Subsystem[] = [];

  add<Part = undefined>(subsystem: Subsystem & { readonly part?: Part }): Part {
    this.#started.push(subsystem);
    return subsystem.part as Part;
  }

  gather<Hook extends 'sample' | 'status' | 'report' | 'facts'>(hook: Hook): ReturnType<Required<Subsystem>[Hook]> {
    return Object.assign({}, ...this.#started.map((subsystem) => subsystem[hook]?.()));
  }

  /**
   * A failed start ignores errors, because its caller reports that of the start. A graceful stop throws its first error,
   * but closes the rest first: the process may live on, and open the directory again.
   */
  async close(given: Stop): Promise<void> {
    let stop = given;
    const errors: unknown[] = [];
    let background: Promise<unknown> | undefined;
    const steps = STAGES.flatMap((stage): Close[] => {
      const own = this.#started.flatMap(({ close }) => close?.[stage] ?? []);
      if (stage === 'store') return [() => background, ...own];
      if (stage !== 'background') return own;
      const begin = (): Promise<unknown> | undefined => {
        background = Promise.all(own.map((step) => step(stop)));
        return stop.isGraceful ? undefined : background;
      };
      return [begin];
    });
    for (const step of steps) {
      try {
        const closing = step(stop);
        if (closing !== undefined) await closing;
      } catch (error) {
        if (stop.isGraceful) errors.push(error);
        stop = { ...stop, isGraceful: false };
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}
