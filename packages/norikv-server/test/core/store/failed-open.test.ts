// A store that fails to open leaves nothing open.

import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor, Lsm, type TaskExecutor } from 'nori-lsm';
import { noopMeter } from 'nori-observe';
import { expect, test } from 'vitest';
import { silentLogger } from '../../../src/ports/logger.js';
import { openStore } from '../../../src/wiring/store.js';
import { clusterOf } from '../fixture.js';
import { localTime } from '../local-time.js';

test('the storage is closed when an applied state cannot be decoded', async () => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/data/raft');
  await fs.mkdir('/data/tables');
  let users = 0;
  const inline = inlineExecutor(fs);
  const collectMarks = () => [[1, new Uint8Array([9])] as const];
  const tables = await Lsm.open({ dir: '/data/tables', fs, executor: inline, wal: false, lock: false, collectMarks });
  await tables.flush();
  await tables.close();
  const executor: TaskExecutor = {
    run: (task) => inline.run(task),
    acquire: () => {
      users++;
      inline.acquire();
    },
    release: () => {
      users--;
      inline.release();
    },
  };
  await expect(
    openStore(
      {
        nodeId: 'n1',
        clusterId: '00112233445566778899aabbccddeeff',
        raftDir: '/data/raft',
        snapshotsDir: '/data/snapshots',
        tablesDir: '/data/tables',
        memtableBytes: 65536,
        blockCacheBytes: 65536,
        logSegmentBytes: 65536,
        anchorsPath: '/data/time-anchors',
        ballastPath: '/data/ballast',
        ballastBytes: 0,
        fsync: 'batch',
        hasGroupPerShard: true,
      },
      {
        fs,
        clock: systemClock,
        time: localTime(systemClock),
        meter: noopMeter,
        logger: silentLogger,
        random: Math.random,
        executor,
      },
      clusterOf(),
    ),
  ).rejects.toMatchObject({ code: 'CORRUPTION' });
  expect(users).toBe(0);
});
