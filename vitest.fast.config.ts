// `npm run test:fast`. test/runner/suites.ts decides which files are fast.
import { testFiles } from './test/runner/suites.js';
import { configFor } from './vitest.config.js';

export default configFor(testFiles().filter(({ isFast }) => isFast));
