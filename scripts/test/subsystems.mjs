// Names the groups of costly tests that `npm run test:release -- NAME` runs. A file belongs to each subsystem that has
// a part of its path. test/runner/subsystems.test.ts checks that every release file belongs to one.

/** @type {Readonly<Record<string, readonly string[]>>} */
export const SUBSYSTEMS = {
  backup: [
    'backup',
    'restore',
    '/recover.',
    'succession',
    'direct-reads',
    'prepare-copy',
    '/one-group.',
    '/cli/transfer.',
  ],
  cli: ['norikv-server/test/cli/', 'test/docs/commands.'],
  deploy: ['/deploy/', '/cli/prepare.', 'production-page', '/nat.', '/stop.', '/launch.'],
  docs: ['-page.', 'examples.', 'test/docs/commands.', '/pages.', 'first-start', 'job-queue', 'test/docs/site.'],
  encryption: ['encrypt', 'decrypt', '/cli/key.', 'restart-check'],
  faults: [
    'nemesis',
    '/counters.',
    '/partitions.',
    '/reads.',
    '/expiry.',
    '/handover.',
    'impaired-nodes',
    '/cluster/cluster.',
    'cluster-paused',
    'file-limit',
    'full-disk',
    'full-volumes',
    '/leaks/',
    '/cluster/large-values.',
    '/cluster/leader-progress.',
  ],
  membership: [
    'nori-swim/',
    'cluster-grows',
    'cluster-joins',
    'cluster-placement',
    'five-replicas',
    '/zones.',
    '/identity.',
    'interrupted-bootstrap',
    'node-replacement',
  ],
  monitoring: ['/alerts.', '/collector.', 'cluster-health', 'cluster-planned-work', '/cluster/cluster.', 'dashboard'],
  mutants: ['.mutants.'],
  packaging: [
    'test/packaging/install.',
    'test/packaging/pack.',
    'test/packaging/publish.',
    'sdk-artifacts',
    'first-start',
    'surroundings',
    'traced',
    'single-file',
    '/packed.',
    'readme-map',
  ],
  platforms: ['test/packaging/wine.', 'test/packaging/checkout.'],
  raft: ['nori-raft/', 'raft-examples', '/reads.', '/partitions.', '/handover.', 'long-replay'],
  scans: ['scan', 'key-ranges', '/ranges.'],
  sdks: [
    'test/clients/',
    '/sdk-',
    'any-node',
    'watch-clients',
    'test/browser/browser.',
    'keyv',
    '/testing',
    '/squid.',
    '/dependents.',
  ],
  security: ['secur', '/pki/', '/cli/user.'],
  split: ['split', '/one-group.', 'raised-limits', 'cluster-grows'],
  storage: [
    'nori-lsm/',
    '/dependents.',
    'data-dir',
    '/repair.',
    '/cli/check.',
    'full-disk',
    'full-volumes',
    'encrypted-storage/crashes',
  ],
  tooling: ['check-languages'],
  transactions: ['/snapshots.', 'lock', 'watch', 'views', 'coordination'],
  upgrade: ['upgrade', 'prepare-copy', 'operations-golden'],
  workers: ['/workers'],
};

/**
 * The test files that the words of a command line select.
 * @param {readonly string[]} words each a subsystem, or else a part of a path
 * @param {readonly string[]} files all test files, relative to the repository root
 * @param {readonly string[]} [tiers] those from which a subsystem selects. Without them, no word is a subsystem.
 * @returns {string[]} filters for vitest
 * @throws Error if a word selects nothing
 */
export function selectFiles(words, files, tiers) {
  const filters = words.flatMap((word) => {
    const name = word.toLowerCase();
    if (tiers !== undefined && Object.hasOwn(SUBSYSTEMS, name)) {
      const inTiers = files.filter((path) => tiers.some((tier) => path.endsWith(`.${tier}.test.ts`)));
      return inTiers.filter((path) => SUBSYSTEMS[name].some((part) => path.includes(part)));
    }
    // A bare word is meant as a subsystem. As a part of a path, `upgrades` or `sdk` would silently test too little.
    if (tiers !== undefined && !/[./]/.test(word)) {
      const choices = `Use one of ${Object.keys(SUBSYSTEMS).join(', ')}`;
      throw new Error(`There is no subsystem "${word}". ${choices}, or a part of a path, such as cluster/nemesis.`);
    }
    // Vitest also takes absolute paths and line numbers.
    const part = name.replace(/^\.\/|:\d+$/g, '');
    const matches = (path) => path.toLowerCase().includes(part) || part.endsWith(`/${path.toLowerCase()}`);
    if (!files.some(matches)) throw new Error(`No test file has "${word}" in its path.`);
    return word;
  });
  return [...new Set(filters)];
}
