// Lock holders reach three plaintext nodes through a gRPC proxy without health checks, like the manual's nginx. The node
// that carries their calls freezes, and the proxy goes on sending a third of all new calls there.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test, vi } from 'vitest';
import { seededRandom } from '../../packages/nori-swim/src/sim.js';
import { root } from '../support/workspace.js';
import { GrpcProxy } from './balancers.js';
import { pipelinedSdks, TASK_TIMEOUT_MS } from './clients.js';
import { Driver } from './driver.js';
import { eventually, Fixture, range } from './scenarios/scenario.js';
import { Session } from './session.js';

const HOLDERS = 40;
/** A lock is renewed after a third of this, and lost after nine tenths. */
const TTL_MS = 30_000;
/** If all clients reconnected at once, this process would respond so late that every node would look frozen. */
const SPACING_MS = 200;

// All scripted nodes and proxies share this process.
vi.setConfig({ maxConcurrency: 2, testTimeout: TASK_TIMEOUT_MS });

test.concurrent.for(pipelinedSdks())(
  `$name: none of ${HOLDERS} clients loses its lock or fails a get`,
  async (sdk, context) => {
    await sdk.toolchain?.build();
    const driver = new Driver(sdk.driver, root, []);
    const fixture = new Fixture(sdk, driver);
    context.onTestFinished(async () => {
      await fixture.close();
      await driver.end();
    });
    const { cluster, balancer } = await fixture.balanced(GrpcProxy, 3);
    // Node.js clients keep dialling each advertised address, and here they all share one process.
    cluster.advertised = cluster.nodes.map(() => cluster.advertised![0]!);
    const [frozen] = cluster.nodes;
    cluster.watches.script = () => 'UNIMPLEMENTED';
    const renewers = (key: string) =>
      cluster.attemptsOf(key).flatMap(({ request, node }) => (request?.txn.writes[0]?.kind === 'touch' ? node : []));

    const lost: string[] = [];
    const holders = [];
    for (const key of range(HOLDERS).map((i) => `lock ${i}`)) {
      const spaced = sleep(SPACING_MS);
      const db = new Session(await fixture.connect([balancer.address]));
      const lock = (await db.lock(key, { ttlMs: TTL_MS }))!;
      void lock.lost().then(() => lost.push(key), Boolean);
      holders.push({ key, db, lock });
      await spaced;
    }
    // The first renewal opens a connection of its own.
    await eventually(() => expect(holders.every(({ key }) => renewers(key).length > 0)).toBe(true));

    frozen.link.mode = 'held';
    const random = seededRandom(148);
    balancer.choose = () => cluster.endpoints[Math.floor(random() * 3)]!;
    const isDecided = ({ key }): boolean => lost.includes(key) || renewers(key).some((node) => node !== frozen);
    await eventually(() => expect(holders.every(isDecided)).toBe(true));
    expect(lost).toEqual([]);

    // Their other connections still lead to the frozen node.
    const gets = await Promise.all(
      holders.map(({ db, key }, at) =>
        sleep(at * SPACING_MS).then(() => db.send({ op: 'get', key, timeoutMs: 20_000 })),
      ),
    );
    expect(gets.flatMap(({ error }) => error?.message ?? [])).toEqual([]);
    const checks = await Promise.all(holders.map(({ key, lock }) => lock.write(`${key} checked`, '')));
    expect({ lost, held: checks.filter(Boolean).length }).toEqual({ lost: [], held: HOLDERS });
  },
);
