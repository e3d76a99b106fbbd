// @ts-expect-error a script without declarations
import { connectWithoutFetch } from '../../scripts/build/dependencies.mjs';
import { library } from '../../tsup.base.js';

export default library(
  { index: 'src/index.ts', web: 'src/web.ts', keys: 'src/keys.ts', keyv: 'src/keyv.ts' },
  {
    buildsIn: true,
    // The built protocol creates the descriptors of all its messages, and the client needs few of them.
    inlined: { 'norikv-protocol': '../norikv-protocol/src/index.ts' },
    plugins: [connectWithoutFetch],
  },
);
