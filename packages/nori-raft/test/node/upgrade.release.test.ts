// This version beside builds of the releases that may run with it, and of the one before.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { hasReleased, RELEASES } from '../../../../scripts/releases.mjs';
import { lacking } from '../../../../test/support/prerequisites.js';
import { RaftNode } from '../../src/node.js';
import { Cluster, withOwnDisk } from './cluster.js';

const OLDER = '41c0147a';
const COMPATIBLE = RELEASES.slice(RELEASES.findIndex(({ commit }) => commit === OLDER) + 1);
const PACKAGES = ['nori-raft', 'nori-wal', 'nori-io', 'nori-observe'];
const ROOT = fileURLToPath(new URL('../../../../', import.meta.url));

describe.skipIf(lacking(hasReleased(OLDER), 'fetch the full git history')).each(COMPATIBLE)(
  'members of $version',
  { timeout: 120_000 },
  (release) => {
    let root = '';
    let Older = RaftNode;
    let Released = RaftNode;

    async function load(commit) {
      const dir = mkdtempSync(join(root, commit));
      const archive = execFileSync(
        'git',
        ['-C', ROOT, 'archive', commit, ...PACKAGES.map((name) => `packages/${name}/src`)],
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
      return (await import(outfile)).RaftNode;
    }

    beforeAll(async () => {
      root = mkdtempSync(join(tmpdir(), 'nori-raft-released-'));
      Released = await load(release.commit);
      Older = await load(OLDER);
    }, 120_000);

    afterAll(() => rmSync(root, { recursive: true, force: true }));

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

    if (release !== COMPATIBLE[0]) return;

    test('of the release before upgrade by a full stop', async () => {
      const [cluster, n1, n2, n3] = await formed([Older, Older, Older]);
      await n1.propose('a');
      for (const host of cluster.hosts) await host.close();
      for (const host of cluster.hosts) await Object.assign(host, { build: RaftNode }).start();
      await n2.propose('b');
      expect(await n3.read()).toEqual(['a', 'b']);
    });
  },
);
