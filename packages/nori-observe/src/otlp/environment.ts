// Parses the standard OpenTelemetry environment variables:
// https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables
import type { CollectorOptions } from './collector.js';
import type { OtlpLogsOptions } from './logs.js';
import type { OtlpMetricsOptions } from './metrics.js';
import type { OtlpSpansOptions } from './spans.js';

type Environment = Readonly<Record<string, string | undefined>>;

/** Trace sampling settings. */
export interface Sampling {
  /** Fraction of root traces to sample, from 0 to 1. */
  readonly ratio: number;
  /** If true, the caller's sampling decision takes precedence. */
  readonly followsParent: boolean;
}

/** Exporter options derived from the environment. */
export interface OtlpEnvironment {
  /** Undefined if the signal is not exported. The same applies to `traces` and `logs`. */
  readonly metrics: OtlpMetricsOptions | undefined;
  readonly traces: OtlpSpansOptions | undefined;
  readonly logs: OtlpLogsOptions | undefined;
  /** Undefined if traces are not exported or no valid sampler is set. */
  readonly sampling: Sampling | undefined;
  /** Warnings about invalid or unsupported values, ready to be logged. */
  readonly problems: readonly string[];
}

/** Reads the `OTEL_*` variables. A signal is exported only if an endpoint is set or its exporter is `otlp`. */
export function otlpFromEnvironment(environment: Environment): OtlpEnvironment {
  const reader = new Reader(environment);
  const metrics = collectorFor(reader, 'METRICS');
  const traces = collectorFor(reader, 'TRACES');
  const logs = collectorFor(reader, 'LOGS');
  return {
    metrics: metrics && { ...metrics, intervalMs: reader.number('OTEL_METRIC_EXPORT_INTERVAL', 60_000) },
    traces: traces && { ...traces, ...batchesOf(reader, 'BSP', 5000) },
    logs: logs && { ...logs, ...batchesOf(reader, 'BLRP', 1000) },
    sampling: traces && samplingOf(reader),
    problems: [...reader.problems],
  };
}

/** Reads variables, tolerating surrounding quotes and whitespace, and collects warnings. */
class Reader {
  readonly #environment: Environment;
  /** A set, because a variable that applies to several signals is read once for each. */
  readonly problems = new Set<string>();

  constructor(environment: Environment) {
    this.#environment = environment;
  }

  text(name: string): string | undefined {
    const value = unquoted(this.#environment[name] ?? '');
    return value === '' ? undefined : value;
  }

  word(name: string): string | undefined {
    return this.text(name)?.toLowerCase();
  }

  /** Reads a positive integer. */
  number(name: string, otherwise: number): number {
    const value = this.text(name);
    if (value === undefined) return otherwise;
    const number = Number(value);
    if (Number.isInteger(number) && number > 0 && number < 2 ** 31) return number;
    this.problems.add(`${name} is "${value}" but must be a positive integer. Using ${otherwise}.`);
    return otherwise;
  }

  /** The first of these variables that is set. */
  first(...names: readonly string[]): string | undefined {
    return names.find((name) => this.text(name) !== undefined);
  }
}

/** @param processor `BSP` is the batch span processor, `BLRP` the batch log record processor */
const batchesOf = (reader: Reader, processor: 'BSP' | 'BLRP', delayMs: number) => ({
  delayMs: reader.number(`OTEL_${processor}_SCHEDULE_DELAY`, delayMs),
  batchMax: reader.number(`OTEL_${processor}_MAX_EXPORT_BATCH_SIZE`, 512),
  queueMax: reader.number(`OTEL_${processor}_MAX_QUEUE_SIZE`, 2048),
});

/** Collector options for one signal. Signal-specific variables override the general ones. */
const collectorFor = (reader: Reader, signal: 'METRICS' | 'TRACES' | 'LOGS'): CollectorOptions | undefined => {
  const exporters = (reader.word(`OTEL_${signal}_EXPORTER`) ?? '').split(',').map((name) => name.trim());
  const isAsked = exporters.includes('otlp');
  if (reader.word('OTEL_SDK_DISABLED') === 'true' || (exporters[0] !== '' && !isAsked)) return undefined;
  const named = (name: string) => reader.first(`OTEL_EXPORTER_OTLP_${signal}_${name}`, `OTEL_EXPORTER_OTLP_${name}`);
  const textOf = (name: string) => reader.text(named(name) ?? '');

  const endpoint = named('ENDPOINT');
  if (endpoint === undefined && !isAsked) return undefined;
  const given = reader.text(endpoint ?? '') ?? 'http://localhost:4318';
  const isWhole = endpoint?.includes(signal) === true;
  const url = isWhole ? given : `${given.replace(/\/+$/, '')}/v1/${signal.toLowerCase()}`;
  if (!/^https?:\/\/[^/]/i.test(url) || !URL.canParse(url)) {
    reader.problems.add(
      `${endpoint} is "${given}" but must be a URL such as http://localhost:4318. Nothing is exported to it.`,
    );
    return undefined;
  }
  const protocol = textOf('PROTOCOL')?.toLowerCase();
  if (protocol !== undefined && protocol !== 'http/protobuf') {
    reader.problems.add(
      `${named('PROTOCOL')} is "${protocol}" but only http/protobuf is supported. Collectors serve it on port 4318.`,
    );
  }
  const serviceName = reader.text('OTEL_SERVICE_NAME');
  return {
    url,
    headers: pairsOf(textOf('HEADERS')),
    compress: textOf('COMPRESSION')?.toLowerCase() === 'gzip',
    timeoutMs: reader.number(named('TIMEOUT') ?? '', 10_000),
    resource: {
      ...pairsOf(reader.text('OTEL_RESOURCE_ATTRIBUTES')),
      ...(serviceName !== undefined && { 'service.name': serviceName }),
    },
  };
};

const samplingOf = (reader: Reader): Sampling | undefined => {
  const sampler = reader.word('OTEL_TRACES_SAMPLER');
  if (sampler === undefined) return undefined;
  const followsParent = sampler.startsWith('parentbased_');
  const kind = followsParent ? sampler.slice('parentbased_'.length) : sampler;
  if (kind === 'always_on') return { ratio: 1, followsParent };
  if (kind === 'always_off') return { ratio: 0, followsParent };
  const argument = reader.text('OTEL_TRACES_SAMPLER_ARG') ?? '1';
  const ratio = Number(argument);
  if (kind === 'traceidratio' && ratio >= 0 && ratio <= 1) return { ratio, followsParent };
  reader.problems.add(
    kind === 'traceidratio'
      ? `OTEL_TRACES_SAMPLER_ARG is "${argument}" but must be a number from 0 to 1.`
      : `OTEL_TRACES_SAMPLER is "${sampler}" but must be always_on, always_off or traceidratio, ` +
          'optionally with the prefix parentbased_.',
  );
  return undefined;
};

/** Strips the whitespace and quotes that environment files leave around a value. */
const unquoted = (value: string): string => {
  const trimmed = value.trim();
  const inner = /^(["'])(.*)\1$/s.exec(trimmed);
  return inner === null ? trimmed : inner[2]!.trim();
};

/** Parses `key=value,key=value` with percent-encoded values. */
const pairsOf = (text = ''): Record<string, string> => {
  const pairs: Record<string, string> = {};
  for (const part of text.split(',')) {
    const at = part.indexOf('=');
    const key = part.slice(0, at).trim();
    if (at > 0 && key !== '') pairs[key] = decoded(part.slice(at + 1).trim());
  }
  return pairs;
};

const decoded = (text: string): string => {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
};
