// Real processes on loopback with default settings. Build first, because they run from dist.
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { DEFAULT_PROTOCOL, type SwimStats } from 'nori-swim';
import { sleep, until } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { ProcessCluster, type ProcessOptions, WAIT } from './helpers/processes.js';

const KNOWN_WITHIN_MS = 5_000;
/** Allows for scheduling delays on a busy machine. */
const ATTEMPTS = 3;

type OnFinished = (end: () => Promise<void>) => void;

/** The tests run concurrently, and each stops its own processes. */
async function cluster(
  onTestFinished: OnFinished,
  count: number,
  options: Partial<ProcessOptions> = {},
): Promise<ProcessCluster> {
  const started = await ProcessCluster.start(count, options);
  onTestFinished(() => started.end());
  return started;
}

/** Kills the last of `count` members and returns the time until all others have detected it. */
async function timeUntilKnown(onTestFinished: OnFinished, count: number): Promise<number> {
  const { members } = await cluster(onTestFinished, count);
  const victim = members.at(-1)!;
  const survivors = members.slice(0, -1);
  await sleep(Math.random() * 1_000);
  const killedMs = Date.now();
  await victim.kill();
  await until(() => survivors.every((member) => member.when('confirm', victim.id) !== undefined), WAIT);
  for (const member of survivors) {
    const isFalse = ({ event }: (typeof member.events)[number]) =>
      event.type === 'confirm' && event.member.id !== victim.id;
    expect(member.events.filter(isFalse)).toEqual([]);
  }
  return Math.max(...survivors.map((member) => member.when('confirm', victim.id)!)) - killedMs;
}

describe.concurrent('processes on loopback', { timeout: 60_000 }, () => {
  test.for([3, 5])(
    'with %i members, a killed member is declared dead everywhere within 5 seconds',
    async (count, { onTestFinished }) => {
      const times: number[] = [];
      while (times.length < ATTEMPTS && !times.some((time) => time <= KNOWN_WITHIN_MS)) {
        times.push(await timeUntilKnown(onTestFinished, count));
      }
      expect(Math.min(...times), `${times.join(', ')} ms`).toBeLessThanOrEqual(KNOWN_WITHIN_MS);
    },
  );

  test('a pause shorter than the minimum suspicion timeout causes no deaths', async ({ onTestFinished }) => {
    const { members } = await cluster(onTestFinished, 3);
    const stopped = members[2]!;
    const { suspicionMult, probeIntervalMs } = DEFAULT_PROTOCOL;
    stopped.signal('SIGSTOP');
    await sleep(0.85 * suspicionMult * probeIntervalMs);
    stopped.signal('SIGCONT');
    await until(() => stopped.events.some(({ event }) => event.type === 'paused'), WAIT);
    // Longer than any suspicion from before could last, were it confirmed.
    await sleep(1.5 * suspicionMult * probeIntervalMs);
    for (const member of members) {
      expect(member.events.filter(({ event }) => event.type === 'confirm')).toEqual([]);
    }
  });

  test('repeated event loop stalls cause no deaths', async ({ onTestFinished }) => {
    const { members } = await cluster(onTestFinished, 3);
    for (let i = 0; i < 4; i++) {
      await members[0]!.call('block', 1_000);
      await sleep(50);
    }
    await sleep(2_500);
    for (const member of members) {
      expect(member.events.filter(({ event }) => event.type === 'confirm')).toEqual([]);
    }
  });

  test.for([false, true])(
    'a member restarted with the same ID and address rejoins immediately (state file: %s)',
    async (hasState, { onTestFinished }) => {
      const dir = await mkdtemp(join(tmpdir(), 'nori-swim-'));
      onTestFinished(() => rm(dir, { recursive: true, force: true }));
      const started = await cluster(onTestFinished, 2);
      const options = { id: 'again', ...(hasState && { stateFile: join(dir, 'state') }) };
      const [a, b] = started.members;
      const first = await started.add(options);
      await first.call('join', [a!.address]);
      await started.agree();
      await first.call('setMetadata', 'x');
      // On a busy machine, starting a process can take longer than detecting a failure.
      for (const member of [a!, b!]) member.signal('SIGSTOP');
      await first.kill();
      const second = await started.add({ ...options, bind: first.address });
      for (const member of [a!, b!]) member.signal('SIGCONT');
      await second.call('join', [b!.address]);
      await started.agree([a!, b!, second]);
      const reasons = (member: typeof second) =>
        member.events.flatMap(({ event }) =>
          event.type === 'alive' && event.member.id === 'again' ? [event.reason] : [],
        );
      await until(() => reasons(a!).includes('restarted') && reasons(b!).includes('restarted'), WAIT);
      expect(a!.when('confirm', 'again')).toBeUndefined();
    },
  );

  test('a restarted member without seeds is found by the nodes that probe it', async ({ onTestFinished }) => {
    const started = await cluster(onTestFinished, 2);
    const [a, b] = started.members;
    a!.signal('SIGSTOP');
    await b!.kill();
    const again = await started.add({ id: b!.id, bind: b!.address });
    a!.signal('SIGCONT');
    await started.agree([a!, again]);
  });

  test('a dead member can return with its ID at another address', async ({ onTestFinished }) => {
    const started = await cluster(onTestFinished, 2);
    const [a, b] = started.members;
    await b!.kill();
    await until(() => a!.when('confirm', b!.id) !== undefined, WAIT);
    const again = await started.add({ id: b!.id });
    expect(again.address).not.toBe(b!.address);
    await again.call('join', [a!.address]);
    await started.agree([a!, again]);
  });

  test('a node with a wrong key or none is rejected and counted', async ({ onTestFinished }) => {
    const key = () => randomBytes(32).toString('hex');
    const started = await cluster(onTestFinished, 2, { keys: [key()] });
    const [a, b] = started.members;
    const wrong = await started.add({ id: 'wrong', keys: [key()] });
    const none = await started.add({ id: 'none' });
    await expect(wrong.call('join', [a!.address])).rejects.toMatchObject({ code: 'SWIM_JOIN_FAILED' });
    await expect(none.call('join', [b!.address])).rejects.toMatchObject({ code: 'SWIM_JOIN_FAILED' });
    const dropped = async (member: typeof wrong) => (await member.call<SwimStats>('stats')).dropped;
    expect((await dropped(a!))['unknown-key']).toBeGreaterThan(0);
    expect((await dropped(b!))['not-encrypted']).toBeGreaterThan(0);
    for (const member of [a!, b!]) expect(Object.keys(await member.call<object>('states'))).toHaveLength(1);
    for (const member of [wrong, none]) expect(Object.keys(await member.call<object>('states'))).toEqual([]);
  });

  test('the later of two live nodes with one ID is rejected with both addresses', async ({ onTestFinished }) => {
    const started = await cluster(onTestFinished, 2);
    const [a, b] = started.members;
    const twin = await started.add({ id: b!.id });
    const refused = await twin.call('join', [a!.address]).catch((error: Error) => error);
    expect(refused).toMatchObject({ code: 'SWIM_ID_CONFLICT' });
    expect((refused as Error).message).toContain(b!.address);
    expect((refused as Error).message).toContain(twin.address);
    await started.agree([a!, b!]);
  });

  test('a member that leaves is seen as left, not dead', async ({ onTestFinished }) => {
    const { members } = await cluster(onTestFinished, 3);
    const [a, b, leaving] = members;
    await leaving!.call('leave');
    await until(() => [a!, b!].every((member) => member.when('leave', leaving!.id) !== undefined), WAIT);
    await leaving!.kill();
    await sleep(1_000);
    expect([a, b].map((member) => member!.when('suspect', leaving!.id))).toEqual([undefined, undefined]);
  });
});
