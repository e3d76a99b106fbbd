// Starts the nodes for the Python SDK's tests of expiry events, locks and views, and its service discovery example.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { startTestCluster } from '../../packages/norikv-server/dist/testing.js';
import { environment, NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';

const python = CLIENTS.find(({ id }) => id === 'python')?.toolchain;

test.skipIf(python === undefined || lacking(python.isUsable(), python.remedy))(
  'Python: expiry events, keep_ttl, locks, views and service discovery work on real nodes',
  { timeout: TASK_TIMEOUT_MS },
  async () => {
    await python!.build();
    const dir = mkdtempSync(join(tmpdir(), 'nori-python-'));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    const foreign = await NodeProcess.start(dir);
    onTestFinished(async () => void (await foreign.stop()));
    const cluster = await startTestCluster({ nodes: 3, replicationGroups: 1 });
    onTestFinished(() => cluster.close());
    const cwd = join(root, python!.folder);
    const env = environment({
      PYTHONPATH: 'src',
      NORIKV_ENDPOINTS: cluster.endpoints.join(),
      FOREIGN_ENDPOINT: foreign.rpc,
    });
    const options = { cwd, env, timeout: TASK_TIMEOUT_MS / 2 };
    for (const file of ['tests/real_nodes.py', 'tests/real_views.py']) {
      const { stderr } = await promisify(execFile)('.venv/bin/python', [file, '-v'], options);
      expect(stderr).toMatch(/^OK$/m);
      expect(stderr).not.toContain('Traceback');
    }
  },
);
