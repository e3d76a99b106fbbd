import { test } from 'vitest';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';
import { splitUnderLoad } from './split-load.js';

test('a default cluster is split under load, and loses and repeats no write', { timeout: 180_000 }, async () => {
  const cluster = await ServerCluster.start({ nodes: 3, plain: true, args: NO_BALLAST });
  await splitUnderLoad(cluster);
});
