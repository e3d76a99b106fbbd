// This version beside a build of the last release.
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { lacking } from '../../../../../test/support/prerequisites.js';
import { buildReleased, hasReleased, LATEST } from '../../../../norikv-server/test/cluster/released-build.js';
import { GuardedCluster } from './guarded-cluster.js';

const RELEASE = LATEST.commit;

test.skipIf(lacking(hasReleased(RELEASE), 'fetch the full git history'))(
  'a group of the last release is upgraded, rolled back and upgraded again, and then refuses a wiped node',
  { timeout: 120_000 },
  async () => {
    const dir = dirname(await buildReleased(RELEASE));
    const modules = await Promise.all(['raft', 'raft-tcp', 'raft-wal'].map((name) => import(join(dir, `${name}.js`))));
    const released = { build: Object.assign({}, ...modules) };
    const c = await GuardedCluster.formed([1, 2, 3], released);
    let expected = 'a';
    for (const options of [{}, released, {}]) {
      for (const n of [1, 2, 3]) {
        c.kill(n);
        await c.write('b');
        await c.start([n], options);
        expected += 'b';
        expect(await c.read(n)).toBe(expected);
      }
    }
    expect([c.complaints, c.warnings]).toEqual([[], []]);
    for (const options of [released, {}]) {
      c.kill(1, 3);
      c.wipe(2);
      await c.start([2], options);
      await c.start([3]);
      expect(await c.commits('x')).toBe(false);
    }
    expect(await c.read(2)).toMatch(/another log/);
  },
);
