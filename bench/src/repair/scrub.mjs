// Throughput of a node that scrubs without rest at the default rate, against a node that does not scrub.
import { join } from 'node:path';
import { startLoad } from '../cluster/generate.mjs';
import { CALLERS, jobFor, load, withCluster } from '../cluster/records.mjs';
import { inRounds } from '../runner/compare.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

/** The load generator reports twice a second. */
const REPORTS_PER_WINDOW = 3;
const SCRUBBED = { bytes: 'norikv_scrub_bytes_total' };

/** A node and its load generator. They are stopped between their windows, so that they cost the other side nothing. */
const startSide = async (node, job) => {
  const generator = await startLoad('nori', { ...jobFor(node, job.records), ...job, callers: CALLERS });
  const signal = (name) => {
    for (const pid of [node.servers[0].pid, generator.pid]) process.kill(pid, name);
  };
  await generator.totals();
  signal('SIGSTOP');
  return {
    window: async () => {
      signal('SIGCONT');
      // The first report is overdue, and the interval after it includes waking up.
      await generator.totals();
      const first = await generator.totals();
      const before = await node.sumMetrics(SCRUBBED);
      let last = first;
      for (let i = 0; i < REPORTS_PER_WINDOW; i++) last = await generator.totals();
      const after = await node.sumMetrics(SCRUBBED);
      signal('SIGSTOP');
      const seconds = (last.atMs - first.atMs) / 1000;
      return { perSecond: (last.done - first.done) / seconds, scrubbed: (after.bytes - before.bytes) / seconds };
    },
    end: async () => {
      signal('SIGCONT');
      await generator.end();
    },
  };
};

const compareOn = async (nodes, { records, pairs, variants }, operation) => {
  const sides = [];
  for (const node of nodes) sides.push(await startSide(node, { records, operation }));
  for (const side of sides) await side.window();
  const runs = await inRounds({ variants, rounds: pairs }, (variant) => sides[variant === 'on' ? 1 : 0].window());
  await Promise.all(sides.map((side) => side.end()));
  if (runs.on.every(({ scrubbed }) => scrubbed === 0)) throw new Error('the scrub did not run');
  return runs;
};

export const compareScrubbing = (plan, operation) =>
  inEmptyDirectory('repair', (dir) => {
    const compare = async (...nodes) => {
      for (const node of nodes) {
        await load(node, plan.records);
        // Flushes the memtables.
        await node.servers[0].end('SIGTERM');
        await node.restart(0);
      }
      return compareOn(nodes, plan, operation);
    };
    const withScrubbing = (other) =>
      withCluster(1, join(dir, 'on'), (node) => compare(other, node), ['--scrub-interval-s', '1']);
    return withCluster(1, join(dir, 'off'), withScrubbing, ['--scrub-mb-per-s', '0']);
  });
