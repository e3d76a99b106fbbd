// The script of a test node's thread. It runs the built node-thread.ts through the compile cache.
import { fileURLToPath } from 'node:url';
import { runCached } from '../adapters/process/compile-cache.js';

runCached(fileURLToPath(new URL('test-node-thread.cjs', import.meta.url)), { use: 'start', isNode: true });
