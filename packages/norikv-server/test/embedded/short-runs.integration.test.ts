// A tool opens its store in every run, and may never close it.
import { MemoryFileSystem } from 'nori-io/memory';
import { IS_LONG } from 'nori-testkit';
import { expect, test } from 'vitest';
import { silentLogger } from '../../src/ports/logger.js';
import { openInMemory } from './memory-store.js';

const RUNS = IS_LONG ? 100 : 24;
const WRITES = 15;

test.each(IS_LONG ? ['closes', 'exits'] : ['exits'])(
  'runs of a program that %s resume a watch, and leave a short replay and few files',
  async (end) => {
    let fs = new MemoryFileSystem();
    let cursor: string | undefined;
    const replayed: number[] = [];
    const logger = { ...silentLogger, info: ({ entriesReplayed = 0 }) => void replayed.push(entriesReplayed) };
    for (let run = 0; run < RUNS; run++) {
      const db = await openInMemory({ fs, logger });
      for await (const batch of db.watch({ key: 'count', as: 'text', ...(cursor && { cursor }) })) {
        ({ cursor } = batch);
        if (run === 0 || batch.changes.at(-1)?.value === `${run * WRITES}`) break;
      }
      for (let write = 1; write <= WRITES; write++) expect(await db.increment('count')).toBe(run * WRITES + write);
      const killed = fs.kill();
      await db.close();
      if (end === 'exits') fs = killed;
    }
    expect(Math.max(...replayed)).toBeGreaterThan(WRITES);
    expect(Math.max(...replayed)).toBeLessThan(150);
    expect((await fs.readdir('/data/store-0/tables')).length).toBeLessThan(16);
    expect((await fs.readdir('/data/store-0/raft')).length).toBeLessThan(20);
  },
);
