// Starts the nodes for the Java SDK's tests of expiry events, keepTtl, locks and views.
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { startTestCluster } from '../../packages/norikv-server/dist/testing.js';
import { lacking } from '../support/prerequisites.js';
import { readText, root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';

const java = CLIENTS.find(({ id }) => id === 'java')?.toolchain;

test.skipIf(java === undefined || lacking(java.isUsable(), java.remedy))(
  'Java: expiry events, keepTtl, locks and views work on real nodes',
  { timeout: TASK_TIMEOUT_MS },
  async () => {
    await java!.build();
    const cluster = await startTestCluster({ nodes: 3, replicationGroups: 1 });
    onTestFinished(() => cluster.close());
    const args = ['tasks.sh', 'nodes', cluster.endpoints.join(), cluster.httpEndpoints.join()];
    await promisify(execFile)('sh', args, { cwd: join(root, java!.folder) }).catch((error) => {
      throw new Error(error.stdout + error.stderr);
    });
    const report = readText(`${java!.folder}/target/surefire-reports/io.github.norikv.RealNodeTests.txt`);
    expect(report).toMatch(/Tests run: [1-9]\d*, Failures: 0, Errors: 0, Skipped: 0/);
  },
);
