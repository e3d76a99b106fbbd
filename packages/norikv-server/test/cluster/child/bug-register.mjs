// Preloaded into a node (node --import) to inject the bug that NORI_TEST_BUG names.
import { register } from 'node:module';
import { isMainThread } from 'node:worker_threads';

if (isMainThread) register('./bug-loader.mjs', import.meta.url, { data: process.env.NORI_TEST_BUG });
