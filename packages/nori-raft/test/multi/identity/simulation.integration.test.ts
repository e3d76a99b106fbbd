// Introductions under power cuts, broken and one-way links, full disks, a wiped node and a stranger.
import { roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import { GuardedCluster } from './guarded-cluster.js';

const FIRST_SEED = seedFromEnv();
const SEEDS = Array.from({ length: roundsFromEnv(4, 200) }, (_, i) => FIRST_SEED + i);

test.each(SEEDS)('no write is lost, and the group recovers (seed %i)', async (seed) => {
  const c = new GuardedCluster(seed);
  const pick = <T>(items: readonly T[]) => items[Math.floor(c.rng.next() * items.length)]!;
  const members = [1, 2, 3];
  const acknowledged: string[] = [];
  let count = 0;
  const startAll = () => c.start(members.filter((n) => !c.up.includes(n)));
  const faults: ((n: number, other: string) => unknown)[] = [
    (n) => c.kill(n),
    (n) => c.up.includes(n) || c.start([n]),
    startAll,
    (n, other) => c.net.reset(`n${n}`, other),
    (n, other) => c.net.block(`n${n}`, other, pick(['refused', 'dropped'] as const)),
    (n, other) => c.net.lose(`n${n}`, other, pick(['control', 'bulk'] as const)),
    () => c.net.unblock(),
    (n) => c.up.includes(n) && c.hosts[n].fs.inject({ on: 'rename', code: 'IO_NO_SPACE', times: 2 }),
  ];
  const disturb = async () => {
    for (let i = 0; i < 20; i++) {
      await pick(faults)(pick(members), `n${pick(members)}`);
      await c.run(pick([1, 5, 50]));
      const text = `<${count++}>`;
      if (await c.commits(text, c.up, pick([0, 0, 3000]))) acknowledged.push(text);
    }
    c.net.unblock();
    await startAll();
    await c.run(8000);
    await c.write('.');
  };
  await c.start([4], { voters: [1, 2, 3, 4] });
  await startAll();
  await disturb();
  const wiped = pick(members);
  c.wipe(wiped);
  await disturb();
  expect(await c.read(wiped)).toMatch(/another log/);
  expect([...c.hosts[wiped].machine.list, ...c.hosts[4].machine.list]).toEqual([]);
  await c.change('remove', wiped);
  c.wipe(wiped);
  await c.start([wiped], { voters: [], replicaId: 9 });
  await c.change('add-voter', 9, wiped);
  const state = await c.read(wiped);
  for (const n of members) expect(await c.read(n)).toBe(state);
  for (const text of acknowledged) expect(state).toContain(text);
  expect(c.complaints.filter(({ type }) => type !== 'raft.replica_refused')).toEqual([]);
});
