// The data directories of five nodes of feature level 14, which lost power just after the replication factor was
// lowered. NORI_UPDATE_GOLDEN=level-14-NAME writes a missing set, and `scripts/golden.sh` does that with a release.
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { brotliCompressSync, brotliDecompressSync } from 'node:zlib';
import { parentOf } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test } from 'vitest';
import { replaceFile } from '../../src/adapters/storage/atomic-file.js';
import { FEATURE_LEVEL } from '../../src/domain/cluster/features.js';
import { filesBelow } from '../encryption-keys.js';
import { KEYS, TopologyCluster } from './topology-cluster.js';
import { isReady } from './virtual-cluster.js';

const FOLDER = new URL('./golden/', import.meta.url);
const ZONES = 'aabbc';
const GROUPS = 2;
/** After the last write of the directories. */
const WRITTEN_MS = 60_000;

const makeGolden = async (file) => {
  const cluster = await TopologyCluster.open(ZONES, GROUPS);
  await cluster.setReplicas(5);
  await cluster.change({ leaderZones: ['c', 'b'] });
  await cluster.change({ replicationFactor: 3 });
  expect(cluster.state.topology.lowering.size).toBe(GROUPS);
  const golden = {};
  for (const [id, disk] of Object.entries(cluster.nodes).map(([id, node]) => [id, node.kill()])) {
    golden[id] = Array.from(await filesBelow(disk, '/data'), ([path, bytes]) => [path, bytes.toString('base64')]);
  }
  writeFileSync(file, brotliCompressSync(JSON.stringify(golden)));
};

const isSet = (name) => name.startsWith('level-14');
const names = [...readdirSync(FOLDER).map((name) => name.replace(/\.br$/, '')), process.env.NORI_UPDATE_GOLDEN ?? ''];

test.each([...new Set(names)].filter(isSet))(
  '%s keeps its keys and leader zones, and finishes the lowering',
  async (name) => {
    const file = new URL(`${name}.br`, FOLDER);
    if (!existsSync(file)) await makeGolden(file);
    const golden = JSON.parse(brotliDecompressSync(readFileSync(file)).toString());
    const cluster = new TopologyCluster(ZONES.length, GROUPS);
    onTestFinished(() => cluster.close());
    await cluster.run(WRITTEN_MS);
    for (const [at, [id, files]] of Object.entries(golden).entries()) {
      const disk = new MemoryFileSystem();
      for (const [path, content] of files) {
        await disk.mkdir(parentOf(path));
        await replaceFile(disk, path, [Buffer.from(content, 'base64')]);
      }
      cluster.start(id, { disk, config: { zone: ZONES[at] } });
    }
    await cluster.until(() => Object.values(cluster.nodes).every(isReady));
    expect(await cluster.untilSettled()).toMatchObject({ replicationFactor: 3, leaderZones: ['c', 'b'] });
    await cluster.until(() => cluster.leaders.every((id) => id === 'n5'));
    expect([cluster.state.level, await cluster.keys('n1')]).toEqual([FEATURE_LEVEL, KEYS.toSorted()]);
  },
);
