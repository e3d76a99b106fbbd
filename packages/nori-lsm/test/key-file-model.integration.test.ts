// Compares merged cursors and keys-only iteration with a map, whatever has happened to the key files. For a soak test:
//   NORI_ROUNDS=2000 npx vitest run packages/nori-lsm/test/key-file-model
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { KEY_FILE_FAULTS } from './key-file-model/faults.js';
import { Run } from './key-file-model/run.js';
import { checkKeys, checkMergedCursor } from './key-file-model/scans.js';
import { withSeed } from './support.js';

const SHORT_RUNS = 24;
const RUNS = process.env.NORI_SEED === undefined ? roundsFromEnv(SHORT_RUNS, 240) : roundsFromEnv(1, 1);
const STEPS = Number(process.env.NORI_STEPS ?? 40);

const REQUIRED_EVENTS: readonly string[] = [
  ...KEY_FILE_FAULTS.flatMap((fault) => [`${fault} while open`, `${fault} while closed`]),
  ...['torn by a power loss', 'discarded', 'built'],
  ...['scan with all key files', 'scan with some key files', 'scan with no key files'],
  ...['suspended by stepsMax', 'suspended by a read', 'change under a cursor', 'value read', 'key iterated'],
];

const perform = async (run: Run): Promise<void> => {
  const { rng } = run;
  await run.open();
  try {
    await run.write();
    for (let step = 0; step < STEPS; step++) {
      const roll = rng.int(100);
      if (roll < 40) await run.change();
      else if (roll < 75) await checkMergedCursor(run);
      else if (roll < 85) await checkKeys(run);
      else if (roll < 91) run.clock.nowMs += rng.range(1, 50);
      else if (roll < 93) run.snapshots.shift()?.snapshot.close();
      else await run.restart();
    }
    await run.close();
  } finally {
    await run.db.close();
  }
};

test(`${RUNS} runs of scans agree with a map, with key files present, absent, stale, corrupt and torn`, {
  timeout: 60_000 + RUNS * STEPS * 50,
}, async () => {
  const counts: Record<string, number> = {};
  const count = (event: string, times = 1): void => {
    counts[event] = (counts[event] ?? 0) + times;
  };
  const first = seedFromEnv();
  for (let seed = first; seed < first + RUNS; seed++) {
    await withSeed(seed, () => perform(new Run(new Rng(seed), count)));
  }
  if (process.env.NORI_VERBOSE !== undefined) process.stdout.write(`${JSON.stringify(counts)}\n`);
  if (RUNS >= SHORT_RUNS) expect(REQUIRED_EVENTS.filter((event) => !counts[event])).toEqual([]);
});
