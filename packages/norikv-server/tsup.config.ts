import { library } from '../../tsup.base.js';

export default library(
  { index: 'src/index.ts', testing: 'src/testing.ts' },
  {
    programs: { cli: 'src/cli/main.ts', launch: 'src/cli/launch.ts' },
    threads: { 'test-node': 'src/testing/node-thread.ts', 'test-certificates': 'src/testing/certificates-thread.ts' },
  },
);
