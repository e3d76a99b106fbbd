// What tests get when they import fast-check: the library, with the seed of the other randomized tests as its default.
import { createRequire } from 'node:module';
import { seedFromEnv } from '../../packages/nori-testkit/src/seed-from-env.js';

// An import would resolve to this file.
const fc = createRequire(import.meta.url)('fast-check');
fc.configureGlobal({ seed: seedFromEnv() });

// biome-ignore lint/style/noDefaultExport: stands in for the library's default export
export default fc;
