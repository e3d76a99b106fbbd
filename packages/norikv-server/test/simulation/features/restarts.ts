// Runs that concentrate on general faults whose bugs need several of them in a row.
import { someFaults } from '../faults/faults.js';
import type { Feature } from './feature.js';

/** Crashes while memtables wait to be flushed, and restarts of the whole cluster. */
export const crashes: Feature = {
  kind: 'fault',
  configure(profile) {
    // Hardly any log is kept for other nodes, so truncation follows the tables closely.
    Object.assign(profile.settings, {
      replaceAfterMs: 1000,
      memtableBytes: Math.min(profile.settings.memtableBytes, 65_536),
    });
    Object.assign(profile, { insertShare: 0.3, restMs: profile.restMs / 3, historyBytes: [0, 0, 32 * 1024] });
  },
  faults: [someFaults('slowFlushes'), someFaults('slowFlushes', 'allRestarted', 'powerLost')],
};

/** Responses are lost, and a first attempt arrives after its retry. With `groupPerShard`, its session is evicted. */
export const retries: Feature = {
  kind: 'fault',
  faults: [someFaults('requestsStalled', 'responsesHeld', 'clientReset', 'allRestarted'), someFaults('lateDuplicate')],
};
