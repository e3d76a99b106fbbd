// Each SDK sends three small nodes more than they can take at once, in a mixture of large and small operations. A
// bystander in another process must keep its lock, and the sender must learn the outcome of each increment.
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { IS_SOAK } from '../../packages/nori-testkit/src/index.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster } from '../../packages/norikv-server/test/cluster/server-cluster.js';
import { root } from '../support/workspace.js';
import { pipelinedSdks, TASK_TIMEOUT_MS } from './clients.js';
import { Driver, type DriverResponse } from './driver.js';
import { codeOf, range } from './scenarios/scenario.js';
import { Session } from './session.js';

/** The default budget in a container of 512 MiB. */
const SMALL = ['--memory-budget', '320MiB', ...NO_BALLAST];
const LARGE_KEYS = range(24).map((i) => `large ${i}`);
const LARGE_VALUE = randomBytes(1_000_000);
const INCREMENTS = 5_000;
const TIMEOUT_MS = 30_000;

const NODE_DRIVER = [process.execPath, 'test/clients/node-driver.mjs', 'index'];

const tested = pipelinedSdks();
beforeAll(() => Promise.all(tested.map(({ toolchain }) => toolchain?.build())), TASK_TIMEOUT_MS);

/** Most of these requests are small, but make a node read or write a large value. */
const mixture = (sdk: string): { readonly op: string; readonly [field: string]: unknown }[] => [
  ...LARGE_KEYS.flatMap((key, at) => [
    { op: 'put', key: `${sdk} upload ${at}`, value: LARGE_VALUE },
    { op: 'get', key },
    { op: 'touch', key, ttlMs: 3_600_000 },
    { op: 'put', key, value: 'small', ifAbsent: true },
    {
      op: 'txn',
      checks: LARGE_KEYS.slice(at, at + 4).map((each) => ({ key: each, present: true })),
      writes: [{ type: 'put', key: `${sdk} checked ${at}`, value: 'small' }],
    },
  ]),
  ...range(INCREMENTS).map((i) => ({ op: 'increment', key: `${sdk} counter ${i % 50}` })),
];

const tally = (responses: readonly DriverResponse[]): Record<string, number> => {
  const counts: Record<string, number> = {};
  for (const response of responses) counts[codeOf(response)] = (counts[codeOf(response)] ?? 0) + 1;
  return counts;
};

const startDriver = (command: readonly string[]): Driver => {
  const driver = new Driver(command, root, []);
  onTestFinished(async () => void (await driver.end()));
  return driver;
};

const LAYOUTS = [['the default Raft group', []], ...(IS_SOAK ? [['24 Raft groups', MANY_GROUPS]] : [])];

describe.each(LAYOUTS)('with %s', (_, layout) => {
  let cluster: ServerCluster;
  beforeAll(async () => {
    cluster = await ServerCluster.start({ nodes: 3, plain: true, args: [...SMALL, ...layout] });
    const db = await cluster.client({ timeoutMs: 60_000 });
    for (const key of LARGE_KEYS) await db.put(key, LARGE_VALUE);
    await db.close();
  });
  afterAll(() => cluster?.close());

  test.for(tested)('the mixture of $name costs no lock, and leaves no outcome unknown', async ({ name, driver }) => {
    const options = { endpoints: cluster.endpoints, timeoutMs: TIMEOUT_MS };
    const bystander = new Session(await startDriver(NODE_DRIVER).connect(options), `${name} `);
    const sender = await startDriver(driver).connect(options);
    const lock = (await bystander.lock('lock', { ttlMs: 10_000 }))!;
    const requests = mixture(name);
    let isOver = false;
    const sent = Promise.all(requests.map((request) => sender.send(request))).finally(() => (isOver = true));
    while (!isOver) {
      await bystander.put('put', 'small');
      await sleep(100);
    }
    const responses = await sent;
    expect(await lock.write('checked', ''), 'the lock is held').toBe(true);

    const increments = tally(responses.filter((_, at) => requests[at]!.op === 'increment'));
    expect(increments).not.toHaveProperty('OUTCOME_UNKNOWN');
    const counters = await Promise.all(range(50).map((i) => bystander.get(`counter ${i}`)));
    expect(counters.reduce((sum, entry) => sum + Number(entry?.value ?? 0), 0)).toBe(increments.OK);
  });
});
