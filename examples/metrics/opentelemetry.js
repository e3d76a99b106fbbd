// Exports the database's metrics through the OpenTelemetry SDK. Replace the console exporter with your own.
import { metrics } from '@opentelemetry/api';
import { ConsoleMetricExporter, MeterProvider, PeriodicExportingMetricReader } from '@opentelemetry/sdk-metrics';
import { Lsm } from 'nori-lsm';
import { openTelemetryMeter } from 'nori-observe/opentelemetry';

const provider = new MeterProvider({
  readers: [new PeriodicExportingMetricReader({ exporter: new ConsoleMetricExporter() })],
});
metrics.setGlobalMeterProvider(provider);

// Get the meter after setting the provider. A meter obtained earlier records nothing.
const meter = openTelemetryMeter(metrics.getMeter('nori-lsm'));
const db = await Lsm.open({ dir: process.argv[2] ?? './data', meter });

await db.put('user:42', 'alice');
await db.flush();
await db.close();
await provider.shutdown();
