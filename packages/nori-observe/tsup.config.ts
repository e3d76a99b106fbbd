// @ts-expect-error a script without declarations
import { lazyBuiltins } from '../../scripts/build/plugins.mjs';
import { library } from '../../tsup.base.js';

// The parts of opentelemetry-js and protobuf-es that src/otlp/library/ imports are bundled into one lazy chunk, so that
// the users of nori-lsm install neither. As pinned peer dependencies, the libraries would conflict with an application's
// own versions. Only a release of nori-observe updates them.
export default library(
  {
    index: 'src/index.ts',
    opentelemetry: 'src/opentelemetry.ts',
    otlp: 'src/otlp.ts',
    process: 'src/process.ts',
    'prom-client': 'src/prom-client.ts',
    prometheus: 'src/prometheus.ts',
    time: 'src/time.ts',
  },
  { plugins: [lazyBuiltins] },
);
