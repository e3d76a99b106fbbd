// Watchers of keys and prefixes that stall, are killed, and resume from their last or an older cursor.
import type { Feature } from '../feature.js';
import { workloadOf } from '../transactions/workload.js';
import { linkBroken } from './broken-link.js';
import { consumerStalled, sweepsLate } from './lagging-watches.js';

export const watches: Feature = {
  kind: 'workload',
  weight: 2,
  needs: ['expiries'],
  workloads: workloadOf('follow', 'plain', 'sdk', 'plain'),
  isolatedFaults: { linkBroken, consumerStalled, sweepsLate },
  events: {
    common: ['change checked'],
    rare: [
      ...['watch resumed', 'watch compacted', 'initial state checked', 'initial state continued', 'expiry checked'],
      ...['part delivered at its decision', 'watched total checked', 'progress without a link', 'link broken one way'],
    ],
  },
};
