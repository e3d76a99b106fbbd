// What a node sends to an OpenTelemetry collector: its metrics, under the names that its own page has, and traces of some operations.
import type { Clock } from 'nori-io';
import type { MetricRegistry } from 'nori-observe';
import {
  OtlpMetricsExporter,
  type OtlpMetricsOptions,
  OtlpSpansExporter,
  type OtlpSpansOptions,
  type Sampling,
} from 'nori-observe/otlp';
import type { Logger } from '../../ports/logger.js';
import type { Tracing } from '../../ports/trace.js';
import { productName } from '../http/metrics-page.js';
import { resourceOf } from './telemetry-resource.js';
import { Tracer } from './tracer.js';

/** One operation in a thousand, and whatever callers follow themselves. */
const SAMPLING: Sampling = { ratio: 0.001, followsParent: true };

/** Where a node sends what, as `otlpFromEnvironment` of nori-observe gives it. */
export interface TelemetryOptions {
  readonly metrics?: OtlpMetricsOptions | undefined;
  readonly traces?: OtlpSpansOptions | undefined;
  /** Which traces are kept. Default: one in a thousand, and those that callers keep. */
  readonly sampling?: Sampling | undefined;
}

/** Who sends. */
export interface TelemetryParts {
  readonly nodeId: string;
  readonly version: string;
  readonly registry: MetricRegistry;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Telemetry {
  readonly #metrics: OtlpMetricsExporter | undefined;
  readonly #spans: OtlpSpansExporter | undefined;
  /** Undefined: no traces are wanted. */
  readonly tracing: Tracing | undefined;

  constructor({ metrics, traces, sampling = SAMPLING }: TelemetryOptions, parts: TelemetryParts) {
    const { nodeId, version, registry, clock, logger } = parts;
    const own = resourceOf(nodeId, version);
    const onFailure = ({ message }: Error) => logger.warn({}, `${message}. It is tried again by itself`);
    if (metrics !== undefined) {
      const namesOf = (name: string) => [productName(name)];
      this.#metrics = new OtlpMetricsExporter(registry, {
        onFailure,
        namesOf,
        ...metrics,
        resource: { ...own, ...metrics.resource },
      });
    }
    if (traces !== undefined) {
      const spans = new OtlpSpansExporter({ onFailure, ...traces, resource: { ...own, ...traces.resource } });
      this.#spans = spans;
      this.tracing = new Tracer({ clock, sampling, add: (span) => spans.add(span) });
    }
  }

  /** Sends what there is, and ends. @param withinMs how long the collector may take */
  async stop(withinMs: number): Promise<void> {
    await Promise.all([this.#metrics?.stop(withinMs), this.#spans?.flush(withinMs)]);
  }
}
