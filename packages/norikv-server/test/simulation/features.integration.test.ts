// The features that seeds.integration.test.ts leaves out. The long form adds seeds that combine them.
import { availableParallelism } from 'node:os';
import { IS_LONG } from 'nori-testkit';
import { CI_RUNS, RELEASE_RUNS } from './runner/fixed-runs.js';
import { testRuns } from './runner/test-seeds.js';

const runs = IS_LONG ? [...RELEASE_RUNS, ...CI_RUNS] : CI_RUNS;

testRuns(`${runs.length} further runs`, runs, availableParallelism());
