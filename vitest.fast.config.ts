// `npm run test:fast`: every test file except the slow ones listed here.
import { defineConfig } from 'vitest/config';
import all from './vitest.config.js';

/** Globs of the test files that start many processes, run many seeds, or take more than a few seconds. */
const SLOW_TESTS: readonly string[] = [
  // Real processes, browsers, other toolchains and installations.
  'test/{browser,dashboard,commands,readme,install,release,surroundings,traced,lint-rules}.test.ts',
  'test/{*examples.test.ts,clients/**}',
  'packages/*/test/**/{readme*,process,processes,lock-processes,sigkill,packed}.test.ts',
  'packages/nori-raft/test/processes/**',
  'packages/nori-lsm/test/{cli/cli,python-reader,worker}.test.ts',
  'packages/norikv-server/test/{cluster,end-to-end,deploy}/**',
  'packages/norikv-server/test/{testing*,cli/{end-to-end,usage,launch}}.test.ts',
  // Simulations, mutants, and crash, fuzz and model tests.
  'packages/*/test/**/*{simulation*,mutants,crash,fuzz,faults*,metamorphic,-model,corruption,salvage}.test.ts',
  'packages/norikv-server/test/simulation/**',
  'packages/nori-raft/test/multi/**/{snapshot-busy-machine,stale-reads,outcome-table}.test.ts',
  'packages/nori-raft/test/wal-storage/{stored-entries,data-places,disk-use}.test.ts',
  'packages/nori-lsm/test/{recovery,repair,level-adapter}/**',
  'packages/nori-lsm/test/{fs/file-cache,memtable/btree}.test.ts',
  'packages/nori-wal/test/{read-log,recovery}.test.ts',
];

export default defineConfig({
  ...all,
  test: {
    ...all.test,
    exclude: ['**/node_modules/**', ...SLOW_TESTS],
    // Files share their workers' modules and compiled code. Importing them again for each file would double the time.
    isolate: false,
  },
});
