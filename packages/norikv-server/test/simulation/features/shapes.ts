// The features that only choose the size of the cluster, of its data or of its tables.
import { SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import type { Feature } from './feature.js';

const KIB = 1024;

export const oneNode: Feature = { kind: 'setting', hosts: [1, 1] };

/** The default of the product. */
export const oneGroup: Feature = { kind: 'setting', weight: 4, groups: [1, 1] };

export const groupPerShard: Feature = { kind: 'setting', weight: 0.1, groups: [SHARD_COUNT, SHARD_COUNT] };

/** A few kilobytes fill several levels of tables. A table has several blocks, and the keys of one to three groups. */
export const smallTables: Feature = {
  kind: 'setting',
  configure(profile, rng) {
    const tableBytes = rng.pick([2, 4, 4, 8]) * KIB;
    profile.tables = {
      blockBytes: rng.pick([128, 256, 256, 1024]),
      tableBytes,
      l0Trigger: rng.range(2, 4),
      levelBytesBase: 2 * tableBytes,
      levelRatio: rng.range(2, 4),
    };
    Object.assign(profile.settings, { memtableBytes: 16 * KIB, blockCacheBytes: 2 * KIB });
    profile.paddingMax = KIB;
  },
};

/** Some values have up to 1 MiB. */
export const largeValues: Feature = { kind: 'workload', weight: 0.5 };

/** The SDK's pipelines run on upgraded connections. */
export const upgradedPipelines: Feature = {
  kind: 'setting',
  configure(profile) {
    profile.settings.pipelineUpgrade = 'always';
    profile.writers = ['sdk', ...profile.writers.slice(1)];
  },
  events: { common: ['pipeline upgraded'] },
};
