// Random writes, snapshots and elections. Every way to read the backup must give the keys of a plain map.
import { encryptedFileSystem, systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { KeyRow } from '../../../src/backup/key-row.js';
import { readKeys } from '../../../src/backup/restore/read-keys.js';
import type { Command } from '../../../src/domain/kv/command.js';
import { KEY_A } from '../../encryption-keys.js';
import { watchKeyStreams } from '../../key-streams.js';
import { bytesOf, describeRow, openRestored, operation, restore, SourceGroups, textOf } from './source-groups.js';

const SEED = seedFromEnv();
const STEPS = Number(process.env.NORI_STEPS ?? 300);

/** Returns the live keys, and every request that was sent. */
const runWorkload = async (source: SourceGroups, rng: Rng) => {
  const model = new Map<string, Omit<KeyRow, 'key'>>();
  const live = (key: string) => {
    const row = model.get(key);
    return row?.expiresAtMs === 0 || (row?.expiresAtMs ?? 0) > source.timeMs ? row : undefined;
  };
  const sent: { command: Command; atMs: number }[] = [];
  for (let step = 1; step <= STEPS; step++) {
    source.timeMs += 1 + rng.int(20);
    if (step > 1 && rng.chance(0.1)) {
      await source.write(retryOf(rng.pick(sent), source.timeMs));
      continue;
    }
    const key = `${rng.pick(['a/', 'b/', '{tag}'])}${rng.int(20)}`;
    const before = live(key);
    const ifAbsent = rng.chance(0.2);
    const ifVersion = !ifAbsent && rng.chance(0.3) ? (model.get(key)?.version ?? { term: 1, index: 1 }) : undefined;
    const ttlMs = rng.chance(0.3) ? 1 + rng.int(1500) : 0;
    const write = rng.chance(0.15)
      ? operation(key, undefined)
      : operation(key, `v${step}`.repeat(1 + (step % 3) * 20), { ifAbsent, ifVersion, ttlMs });
    const identity = { clientId: String(rng.int(3)).repeat(32), sequence: step, floor: 1, ageMs: 0 };
    sent.push({ command: { operations: [write], identity }, atMs: source.timeMs });
    await source.write(sent.at(-1)!.command);
    const group = source.router.groupOf(write.key);
    const { term, index } = source.machines.get(group)!;
    if (write.kind === 'delete') model.delete(key);
    else if (ifAbsent ? before === undefined : ifVersion === undefined || before !== undefined) {
      model.set(key, { value: write.value, version: { term, index }, expiresAtMs: ttlMs && source.timeMs + ttlMs });
    }
    if (rng.chance(0.05)) await source.snapshot(group, rng.chance(0.5));
    if (rng.chance(0.05)) source.elect(group);
  }
  const rows = [...model].filter(([key]) => live(key)).map(([key, row]) => [key, describeRow(row)] as const);
  return { rows: Object.fromEntries(rows), sent };
};

const retryOf = ({ command, atMs }: { command: Command; atMs: number }, nowMs: number): Command => ({
  ...command,
  identity: { ...command.identity!, ageMs: nowMs - atMs },
});

const CASES = ['plaintext', 'encrypted'].flatMap((mode) => [
  [1, [1, 1024], mode],
  [24, [24, 1, 25, 96], mode],
  [1024, [1024, 24, 1], mode],
]);

test.each(CASES)('a backup of %i groups matches the model as %j, and by prefix (%s)', async (from, counts, mode) => {
  const keyStreams = mode === 'encrypted' && watchKeyStreams();
  const keyed = (fs) => (keyStreams ? encryptedFileSystem(keyStreams.wrap(fs), KEY_A) : fs);
  const rng = new Rng(SEED + from);
  await using source = await SourceGroups.open(from, 'lz4');
  const { rows, sent } = await runWorkload(source, rng);
  const reader = source.reader();

  for (const groupCount of [...counts, 2 + rng.int(200)]) {
    const context = `NORI_SEED=${SEED}, ${groupCount} groups`;
    const fs = new MemoryFileSystem();
    await restore(keyed(fs), reader, { groupCount });
    await using restored = await openRestored(keyed(fs.crash(rng)));
    expect(restored.machines.size, context).toBe(groupCount);
    expect(restored.rows(source.timeMs), context).toEqual(rows);

    const nowMs = source.timeMs + 5000;
    for (const request of sent) {
      const group = restored.router.groupOf(request.command.operations[0]!.key);
      const machine = restored.machines.get(group)!;
      const position = { group, term: machine.term + 1, index: machine.index + 1 };
      const [result] = machine.apply(position, nowMs, 2, [retryOf(request, nowMs)], restored.storage);
      if (groupCount === from) expect(result, context).toMatchObject({ timeMs: request.atMs });
      else expect(result, context).toBe('unknown');
    }
  }

  for (const prefix of ['', 'a/1', '{tag}1', 'none']) {
    const fs = keyed(new MemoryFileSystem());
    const found: [string, string][] = [];
    for await (const batch of readKeys({ reader, prefix: bytesOf(prefix), tempDir: '/t', fs, clock: systemClock })) {
      for (const row of batch) found.push([textOf(row.key), describeRow(row)]);
    }
    const expected = Object.entries(rows).filter(([key]) => key.startsWith(prefix));
    expect(found.sort(), `NORI_SEED=${SEED}, prefix ${prefix}`).toEqual(expected.sort());
    expect(await fs.readdir('/t')).toEqual([]);
  }
});
