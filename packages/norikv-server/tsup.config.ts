// @ts-expect-error a script without declarations
import { lazyBuiltins } from '../../scripts/build/plugins.mjs';
// @ts-expect-error a script without declarations
import { buildPrograms, embeddedLoader } from '../../scripts/build/programs.mjs';
import { library } from '../../tsup.base.js';
// @ts-expect-error a script without declarations
import { buildDashboard } from './dashboard/build.mjs';

const { NORI_BUILD } = process.env;
// The first `npm start` waits for this build, and needs only the command.
const isCommandOnly = NORI_BUILD === 'runtime';
const only = isCommandOnly ? ['launch', 'cli', 'cli-keys', 'cli-tools', 'lsm-worker'] : undefined;

export default library(
  isCommandOnly ? {} : { index: 'src/index.ts', embedded: 'src/embedded.ts', testing: 'src/testing.ts' },
  {
    programs: {
      'lock-watchdog': 'src/cli/lock/watchdog-main.ts',
      'bench-generator': 'src/cli/bench/generator-main.ts',
    },
    // Tests start a node through the other two.
    withoutCommonJs: ['index'],
    plugins: [lazyBuiltins, embeddedLoader],
    buildMore: async (dist) => (await Promise.all([buildPrograms(dist, { only }), buildDashboard(dist)]))[0],
  },
);
