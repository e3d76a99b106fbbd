// @ts-expect-error a script without declarations
import { connectWithoutFetch, lazyBuiltins } from '../../scripts/build/plugins.mjs';
import { library } from '../../tsup.base.js';

// norikv-protocol is bundled, because its build creates the descriptors of all messages, and the client needs few.
export default library(
  { index: 'src/index.ts', web: 'src/web.ts', keys: 'src/keys.ts', keyv: 'src/keyv.ts' },
  { plugins: [lazyBuiltins, connectWithoutFetch] },
);
