// Repeatedly kills a real process with SIGKILL while it writes with mixed durability, using the real file system and
// worker threads. After each kill the database must hold a prefix of the batches that includes every one acknowledged
// with sync, batch or os. Requires the build.
//
//   NORI_KILL_ROUNDS=200 npx vitest run packages/nori-lsm/test/recovery/sigkill.integration.test.ts

import { spawn } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { A } from '../../../nori-io/test/encryption/helpers.js';
import { Lsm } from '../../src/index.js';
import { text, withSeed } from '../support.js';
import { batchAt, COUNTER } from './sigkill-load.mjs';

const ROUNDS = roundsFromEnv(2, 4, 'NORI_KILL_ROUNDS');
const LOAD = fileURLToPath(new URL('./sigkill-load.mjs', import.meta.url));
const ACKNOWLEDGEMENTS_MAX = 4000;

let dir: string;
beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'nori-lsm-sigkill-'));
});
afterEach(() => rm(dir, { recursive: true }));

/** Runs a writer from batch `first` until it has acknowledged enough. Returns its last acknowledgement. */
const writeAndKill = async (first: number, rng: Rng, keys: string[] = []): Promise<number> => {
  let enough = rng.range(1, ACKNOWLEDGEMENTS_MAX);
  let promised = 0;
  const child = spawn(process.execPath, [LOAD, dir, String(first), String(rng.int(2 ** 30)), ...keys], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const ended = new Promise<NodeJS.Signals | null>((resolve) => child.once('close', (_, signal) => resolve(signal)));
  for await (const line of createInterface({ input: child.stdout })) {
    const match = /^(\d+) ([sbon])$/.exec(line);
    // The last line may be cut off.
    if (match !== null && match[2] !== 'n') promised = Math.max(promised, Number(match[1]));
    if (--enough === 0) child.kill('SIGKILL');
  }
  expect(await ended).toBe('SIGKILL');
  return promised;
};

/** Throws unless the database holds a prefix of the batches that reaches `promised`. Returns its length. */
const checkPrefix = async (promised: number, encryptionKeys?: string[]): Promise<number> => {
  const db = await Lsm.open({ dir, ...(encryptionKeys && { encryptionKeys }) });
  const count = Number(text(db.getSync(COUNTER)) ?? 0);
  expect(count).toBeGreaterThanOrEqual(promised);
  const expected = new Map<string, string>();
  for (let number = 1; number <= count; number++) {
    for (const operation of batchAt(number)) {
      if (operation.type === 'put') expected.set(String(operation.key), String(operation.value));
      else if (operation.type === 'delete') expected.delete(String(operation.key));
    }
  }
  const found = new Map(Array.from(db.scanSync(), ([key, value]) => [text(key)!, text(value)!]));
  expect(found.size).toBe(expected.size);
  for (const [key, value] of expected)
    if (found.get(key) !== value) expect([key, found.get(key)]).toEqual([key, value]);
  expect((await db.verify()).problems).toEqual([]);
  await db.close();
  return count;
};

test.each([
  ['plaintext', undefined],
  ['encrypted', [A]],
])(
  `%s: a process killed while writing keeps its acknowledged writes (${ROUNDS} rounds)`,
  {
    timeout: 60_000 + ROUNDS * 20_000,
  },
  async (_, keys) => {
    const seed = seedFromEnv();
    await withSeed(seed, async () => {
      const rng = new Rng(seed);
      let count = 0;
      for (let round = 0; round < ROUNDS; round++) {
        const promised = await writeAndKill(count, rng, keys);
        expect(promised).toBeGreaterThan(count);
        count = await checkPrefix(promised, keys);
      }
    });
  },
);
