// What each test command runs, as a list of steps. test/runner/suites.ts assigns files to tiers, and
// test/runner/lanes.ts decides how many of them run at once.

/**
 * @typedef {object} Step
 * @property {string} name also that of its folder in .reports
 * @property {'build' | 'checks' | 'tests'} kind A failed build ends the run. Of checks and tests, only those
 * that failed need to be repeated.
 * @property {readonly string[]} command
 * @property {Readonly<Record<string, string>>} [env]
 * @property {boolean} [isBackground] It runs after the earlier background steps, at the lowest priority, while the
 * following steps go on. This suits only work without real deadlines.
 * @property {string} [after] the background step that must have ended first
 */

/** @type {(name: string, kind: Step['kind'], line: string, env?: Step['env']) => Step} */
const step = (name, kind, line, env) => ({ name, kind, command: line.split(' '), env });

/** @type {(name: string, tiers: string, lane?: string) => Step} */
const tests = (name, tiers, lane = name) =>
  step(name, 'tests', 'vitest run --passWithNoTests', { NORI_TIERS: tiers, NORI_LANE: lane });

/** @type {(step: Step) => Step} */
const background = (each) => ({ ...each, isBackground: true });

const BUILD = step('build', 'build', 'sh scripts/build.sh --no-declarations');
const FULL_BUILD = step('build', 'build', 'sh scripts/build.sh');

const CHECKS = step('checks', 'checks', 'node scripts/check/check.mjs --no-languages');
/** These linters share build folders with the SDKs' tests, so the two must not overlap. */
const LANGUAGES = step('languages', 'checks', 'node scripts/check/check.mjs SDK files');
const ARCHIVES = step('archives', 'checks', 'node scripts/check/check.mjs package');

const UNIT = tests('unit', 'unit', 'per-core');
const INTEGRATION = tests('integration', 'integration', 'per-core');
const SIMULATIONS = tests('simulations', 'integration', 'background');
const SDKS = tests('sdks', 'sdks', 'alone');

/** @type {(tiers: string) => Step[]} */
const clusters = (tiers) => [tests('alone', tiers), tests('side-by-side', tiers)];

/**
 * Repeats tests, in their short form, on one carrier of the SDKs' pipelines. By default, short scenarios stay on gRPC,
 * and heavy loads leave it.
 * @type {(upgrade: 'always' | 'off', files: string) => Step}
 */
const onCarrier = (upgrade, files) =>
  step(`pipeline-upgrade-${upgrade}`, 'tests', `vitest run ${files}`, {
    NORI_TIERS: 'e2e,sdks,release',
    NORI_CLIENTS: 'node,go,java,python',
    NORI_PIPELINE_UPGRADE: upgrade,
    NORI_LONG: '',
    NORI_SOAK: '',
  });

/**
 * `env` applies to every step. `subsystemTiers` are those from which the name of a subsystem selects files.
 * @type {Record<string, { steps: readonly Step[], env?: Step['env'], subsystemTiers?: string[] }>}
 */
export const SUITES = {
  quick: { steps: [BUILD, CHECKS, UNIT] },
  unit: { steps: [BUILD, UNIT] },
  integration: { steps: [BUILD, INTEGRATION, SIMULATIONS] },
  e2e: { steps: [BUILD, ...clusters('e2e')] },
  sdks: { steps: [BUILD, LANGUAGES, SDKS] },
  ci: {
    steps: [
      BUILD,
      CHECKS,
      UNIT,
      background(LANGUAGES),
      background(SIMULATIONS),
      INTEGRATION,
      ...clusters('e2e'),
      { ...SDKS, after: LANGUAGES.name },
    ],
  },
  // It adds to `ci`, and repeats no check or quick test that has no long form.
  release: {
    env: { NORI_LONG: '1' },
    subsystemTiers: ['e2e', 'sdks', 'release'],
    steps: [
      FULL_BUILD,
      ARCHIVES,
      tests('per-core', 'release'),
      background(tests('background', 'release')),
      ...clusters('e2e,sdks,release'),
    ],
  },
  soak: {
    env: { NORI_LONG: '1', NORI_SOAK: '1' },
    steps: [
      BUILD,
      tests('per-core', 'soak'),
      background(tests('background', 'soak')),
      ...clusters('soak'),
      onCarrier('always', 'clients/conformance clients/balancers'),
      onCarrier('off', 'clients/overload nemesis.e2e'),
    ],
  },
};

/** @type {(steps: readonly Step[], args: readonly string[]) => Step[]} Only the build, and the tests that `args` select. */
export const selectionOf = (steps, args) => {
  const tiers = new Set(steps.flatMap(({ env }) => (env?.NORI_LANE === undefined ? [] : env.NORI_TIERS.split(','))));
  const selected = tests('selection', [...tiers].join(), '');
  return [...steps.filter(({ kind }) => kind === 'build'), { ...selected, command: [...selected.command, ...args] }];
};
