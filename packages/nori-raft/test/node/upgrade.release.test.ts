// This version beside a build of the first release with RaftNode.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasReleased } from '../../../../scripts/releases.mjs';
import { lacking } from '../../../../test/support/prerequisites.js';
import { RaftNode } from '../../src/node.js';
import { Cluster, errorOf, using, withOwnDisk } from './cluster.js';

const RELEASE = '5df5dea6';
const PACKAGES = ['nori-raft', 'nori-wal', 'nori-io', 'nori-observe'];
const ROOT = fileURLToPath(new URL('../../../../', import.meta.url));

describe.skipIf(lacking(hasReleased(RELEASE), 'fetch the full git history'))(
  'members of 0.6.0',
  { timeout: 120_000 },
  () => {
    let dir = '';
    let Released = RaftNode;

    beforeAll(async () => {
      dir = mkdtempSync(join(tmpdir(), 'nori-raft-released-'));
      const archive = execFileSync(
        'git',
        ['-C', ROOT, 'archive', RELEASE, ...PACKAGES.map((name) => `packages/${name}/src`)],
        {
          maxBuffer: 2 ** 26,
        },
      );
      execFileSync('tar', ['-x', '-C', dir], { input: archive });
      const outfile = join(dir, 'node.mjs');
      const nodePaths = [join(ROOT, 'packages/nori-raft/node_modules')];
      const entryPoints = [join(dir, 'packages/nori-raft/src/node.ts')];
      const alias = Object.fromEntries(PACKAGES.map((name) => [name, join(dir, 'packages', name, 'src')]));
      await build({
        alias,
        entryPoints,
        outfile,
        nodePaths,
        bundle: true,
        format: 'esm',
        platform: 'node',
        logLevel: 'error',
      });
      Released = (await import(outfile)).RaftNode;
    }, 120_000);

    afterAll(() => rmSync(dir, { recursive: true, force: true }));

    async function formed(builds, options) {
      const cluster = new Cluster(builds.length, options);
      for (const [i, host] of cluster.hosts.entries()) await Object.assign(host, { build: builds[i] }).start();
      for (const host of cluster.hosts) await host.read();
      return [cluster, ...cluster.hosts];
    }

    test.each([
      ['a value', {}],
      ['a stream and its own disk', withOwnDisk()],
    ])('are upgraded, rolled back and upgraded again, with %s', async (_, options) => {
      const [cluster, ...hosts] = await formed([Released, Released, Released], options);
      const expected = [];
      const propose = (host, command) => expected.push(command) && host.propose(command);
      const pairs = new Set();
      // It is encoded in slices, and must have the checksum that the release computes.
      await propose(
        hosts[0],
        Array.from({ length: 2000 }, (_, i) => i),
      );
      for (const next of [RaftNode, Released, RaftNode]) {
        for (const host of hosts) {
          await host.close();
          for (let i = 0; i < 12; i++)
            await propose(
              hosts.find((other) => other !== host),
              'x'.repeat(1000),
            );
          await Object.assign(host, { build: next }).start();
          for (const each of hosts) await propose(each, each.id);
          await cluster.advance(5000);
          const leader = hosts.find(({ node }) => node.isLeader);
          for (const each of hosts) pairs.add(`${leader.build === Released} ${each.build === Released}`);
          for (const each of hosts) expect(await each.read()).toEqual(expected);
        }
      }
      expect(pairs.size).toBe(4);
      expect(hosts.flatMap(({ warnings }) => warnings).join()).not.toMatch(/differ|fail|stopped/);
    });

    test.each([0, 1])('form a cluster with new nodes, and exchange snapshots with them (%i)', async (first) => {
      const builds = [Released, RaftNode];
      const [cluster, n1, n2] = await formed([builds[first], builds[1 - first]]);
      await cluster.fill(n2);
      const n3 = await Object.assign(cluster.host('n3'), { build: builds[1 - first] }).start();
      await n2.add(n3);
      expect([n1.node.isLeader, await n3.read()]).toEqual([true, n1.list]);
    });

    test('count as version 0, and have their states compared', async () => {
      const machine = using((host) => ({ applyVersion: 1, apply: () => host.list.push(host.id) }));
      const [cluster, n1, n2] = await formed([Released, RaftNode], machine);
      await n1.propose('x'.repeat(1000));
      await cluster.until(() => [n1, n2].every(({ warnings }) => /different states/.test(warnings)));
      expect(n2.node.status().clusterVersion).toBe(0);
    });

    test('refuse a snapshot of streamed values, instead of passing on its bytes', async () => {
      const [, n1] = await formed(
        [RaftNode],
        using((host) => ({ snapshot: () => Readable.from(host.list) })),
      );
      await n1.propose({});
      await n1.close();
      expect(await errorOf(Object.assign(n1, { build: Released }).start())).toMatch(/^RAFT_UNSUPPORTED_FORMAT/);
    });
  },
);
