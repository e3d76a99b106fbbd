// Parses the standard OpenTelemetry environment variables:
// https://opentelemetry.io/docs/specs/otel/configuration/sdk-environment-variables
import type { CollectorOptions } from './collector.js';
import { type CollectorTls, isHttpUrl } from './endpoint.js';
import type { OtlpLogsOptions } from './logs.js';
import type { OtlpMetricsOptions } from './metrics.js';
import type { OtlpSpansOptions } from './spans.js';
import { type Environment, VariableReader } from './variable-reader.js';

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
  /** Warnings about invalid or unsupported values, ready to be logged. They contain no secrets. */
  readonly problems: readonly string[];
}

type Signal = 'METRICS' | 'TRACES' | 'LOGS';

/**
 * Reads the `OTEL_*` variables, and the certificate files that they name. A signal is exported only if an endpoint is
 * set or its exporter is `otlp`.
 */
export function otlpFromEnvironment(environment: Environment): OtlpEnvironment {
  const reader = new VariableReader(environment);
  const metrics = collectorFor(reader, 'METRICS');
  const traces = collectorFor(reader, 'TRACES');
  const logs = collectorFor(reader, 'LOGS');
  return {
    metrics: metrics && { ...metrics, ...metricsOf(reader) },
    traces: traces && { ...traces, ...batchesOf(reader, 'BSP', 5000) },
    logs: logs && { ...logs, ...batchesOf(reader, 'BLRP', 1000) },
    sampling: traces && samplingOf(reader),
    problems: [...reader.problems],
  };
}

const metricsOf = (reader: VariableReader): Pick<OtlpMetricsOptions, 'intervalMs' | 'temporality'> => {
  const name = 'OTEL_EXPORTER_OTLP_METRICS_TEMPORALITY_PREFERENCE';
  // `lowmemory` differs from `delta` only for asynchronous counters, which a registry does not have.
  const isDelta = reader.choice(name, ['cumulative', 'delta', 'lowmemory']) !== 'cumulative';
  const intervalMs = reader.integer('OTEL_METRIC_EXPORT_INTERVAL', 60_000);
  return isDelta ? { intervalMs, temporality: 'delta' } : { intervalMs };
};

/** @param processor `BSP` is the batch span processor, `BLRP` the batch log record processor */
const batchesOf = (reader: VariableReader, processor: 'BSP' | 'BLRP', delayMs: number) => {
  const queueMax = reader.integer(`OTEL_${processor}_MAX_QUEUE_SIZE`, 2048);
  return {
    delayMs: reader.integer(`OTEL_${processor}_SCHEDULE_DELAY`, delayMs),
    batchMax: Math.min(reader.integer(`OTEL_${processor}_MAX_EXPORT_BATCH_SIZE`, 512), queueMax),
    queueMax,
  };
};

/** Collector options for one signal. Signal-specific variables override the general ones. */
const collectorFor = (reader: VariableReader, signal: Signal): CollectorOptions | undefined => {
  const named = (setting: string): string => {
    const own = `OTEL_EXPORTER_OTLP_${signal}_${setting}`;
    return reader.text(own) === undefined ? `OTEL_EXPORTER_OTLP_${setting}` : own;
  };
  if (!isExported(reader, signal, reader.text(named('ENDPOINT')) !== undefined)) return undefined;
  const url = urlOf(reader, signal, named('ENDPOINT'));
  if (url === undefined || !acceptsProtocol(reader, named('PROTOCOL'))) return undefined;
  const tls = /^https:/i.test(url) ? tlsOf(reader, named) : {};
  const serviceName = reader.text('OTEL_SERVICE_NAME');
  return {
    url,
    headers: reader.headers(named('HEADERS')),
    ...(Object.keys(tls).length > 0 && { tls }),
    compress: reader.choice(named('COMPRESSION'), ['none', 'gzip']) === 'gzip',
    timeoutMs: reader.integer(named('TIMEOUT'), 10_000, 0),
    resource: {
      ...reader.pairs('OTEL_RESOURCE_ATTRIBUTES'),
      ...(serviceName !== undefined && { 'service.name': serviceName }),
    },
  };
};

const isExported = (reader: VariableReader, signal: Signal, hasEndpoint: boolean): boolean => {
  const name = `OTEL_${signal}_EXPORTER`;
  const exporters = reader
    .text(name)
    ?.toLowerCase()
    .split(/\s*,\s*/);
  if (exporters === undefined && !hasEndpoint) return false;
  if (reader.choice('OTEL_SDK_DISABLED', ['false', 'true']) === 'true') return false;
  const isAsked = exporters?.includes('otlp') ?? true;
  if (exporters?.some((exporter) => exporter !== 'otlp' && exporter !== 'none')) {
    reader.reject(name, 'otlp or none', isAsked ? 'Using otlp' : 'This signal is not exported');
  }
  return isAsked;
};

const urlOf = (reader: VariableReader, signal: Signal, name: string): string | undefined => {
  const given = reader.text(name) ?? 'http://localhost:4318';
  if (!isHttpUrl(given)) {
    reader.problems.add(
      `${name} must be a URL such as http://localhost:4318, with any password percent-encoded. ` +
        'Nothing is exported to it.',
    );
    return undefined;
  }
  if (name.includes(signal)) return given;
  const url = new URL(given);
  url.pathname = `${url.pathname.replace(/\/+$/, '')}/v1/${signal.toLowerCase()}`;
  return url.href;
};

/** A gRPC port cannot read our requests, whereas a port for `http/json` also accepts protobuf. */
const acceptsProtocol = (reader: VariableReader, name: string): boolean => {
  const protocol = reader.text(name)?.toLowerCase() ?? 'http/protobuf';
  if (protocol === 'grpc') {
    reader.reject(name, 'http/protobuf, which collectors serve on port 4318', 'Nothing is exported over gRPC');
  } else if (protocol !== 'http/protobuf') reader.reject(name, 'http/protobuf', 'Using http/protobuf');
  return protocol !== 'grpc';
};

const tlsOf = (reader: VariableReader, named: (setting: string) => string): CollectorTls => {
  const certName = named('CLIENT_CERTIFICATE');
  const keyName = named('CLIENT_KEY');
  const [ca, cert, key] = [named('CERTIFICATE'), certName, keyName].map((name) => reader.pemFile(name));
  if ((cert === undefined) !== (key === undefined)) {
    reader.problems.add(`Mutual TLS needs both ${certName} and ${keyName}. No client certificate is sent.`);
  }
  return { ...(ca !== undefined && { ca }), ...(cert !== undefined && key !== undefined && { cert, key }) };
};

const samplingOf = (reader: VariableReader): Sampling | undefined => {
  const sampler = reader.text('OTEL_TRACES_SAMPLER')?.toLowerCase();
  if (sampler === undefined) return undefined;
  const followsParent = sampler.startsWith('parentbased_');
  const kind = followsParent ? sampler.slice('parentbased_'.length) : sampler;
  if (kind === 'always_on') return { ratio: 1, followsParent };
  if (kind === 'always_off') return { ratio: 0, followsParent };
  if (kind !== 'traceidratio') {
    const samplers = 'always_on, always_off or traceidratio, optionally with the prefix parentbased_';
    reader.reject('OTEL_TRACES_SAMPLER', samplers, 'Using the default sampler');
    return undefined;
  }
  const ratio = Number(reader.text('OTEL_TRACES_SAMPLER_ARG') ?? 1);
  if (ratio >= 0 && ratio <= 1) return { ratio, followsParent };
  reader.reject('OTEL_TRACES_SAMPLER_ARG', 'a number from 0 to 1', 'Using 1, which samples every trace');
  return { ratio: 1, followsParent };
};
