import { library } from '../../tsup.base.js';

export default library(
  { index: 'src/index.ts', embedded: 'src/embedded.ts', testing: 'src/testing.ts' },
  {
    programs: {
      cli: 'src/cli/main.ts',
      'lock-watchdog': 'src/cli/lock/watchdog-main.ts',
      'bench-generator': 'src/cli/bench/generator-main.ts',
    },
    buildsIn: true,
    inlined: {
      // The built protocol would load its dependencies file by file.
      'norikv-protocol': '../norikv-protocol/src/index.ts',
      // The built nori-observe has its own copy of opentelemetry-js. The server uses the packages that it depends on.
      'nori-observe/otlp': '../nori-observe/src/otlp.ts',
      // A private package. The test cluster uses its port allocator.
      'nori-testkit': '../nori-testkit/src/index.ts',
    },
  },
);
