// "Upgrading a pipeline" in the README of norikv-protocol. A TCP balancer tells the client's connections apart.
import { expect } from 'vitest';
import { TcpBalancer } from '../balancers.js';
import { type DriverClient, readable } from '../driver.js';
import type { Reaction, ScriptedNode } from '../scripted-cluster.js';
import { eventually, expectCode, expectOneWrite, type Fixture, put, range, type Scenario } from './scenario.js';

const scenario = (name: string, run: Scenario['run']): Scenario => ({
  name: `upgrade: ${name}`,
  needs: 'upgrade',
  run: (fixture) => {
    fixture.pipelineUpgrade = 'auto';
    return run(fixture);
  },
});

const busy = async (db: DriverClient, calls = 40): Promise<void> => {
  for (const _ of range(calls)) expectCode(await db.send({ op: 'get', key: 'busy' }), 'OK');
};

const hasMoved = ({ upgradedChunks }: TcpBalancer): boolean => upgradedChunks.some((chunk) => chunk.includes('busy'));

/** Keeps the client busy until its pipeline has left gRPC. */
const upgrade = (db: DriverClient, balancer: TcpBalancer): Promise<void> => {
  balancer.upgradedChunks.length = 0;
  return eventually(async () => {
    await busy(db, 4);
    expect(hasMoved(balancer)).toBe(true);
  });
};

const upgraded = async (fixture: Fixture) => {
  const { cluster, balancer, db } = await fixture.balanced(TcpBalancer);
  const [first, second] = cluster.nodes as [ScriptedNode, ScriptedNode];
  await upgrade(db, balancer);
  return { cluster, balancer, db, first, second };
};

/** Sends a put that the node holds. */
const heldPut = async ({ cluster, db }) => {
  let open!: (reaction: Reaction) => void;
  const reaction = new Promise<Reaction>((resolve) => (open = resolve));
  cluster.script = ({ key }) => (key === 'a' ? reaction : 'serve');
  const response = db.send(put('a', { ifAbsent: true }));
  await eventually(() => expect(cluster.attemptsOf('a')).not.toHaveLength(0));
  return { open, response };
};

const ACCEPTANCE = 'HTTP/1.1 101 Switching Protocols\r\nconnection: upgrade\r\nupgrade: norikv-frames/1\r\n\r\n';

const REFUSALS = {
  'refuses it': (socket) => socket.end('HTTP/1.1 400 Bad Request\r\ncontent-length: 0\r\n\r\n'),
  'resets it': (socket) => socket.resetAndDestroy(),
  'never responds': () => {},
  'accepts it and passes nothing on': (socket) => socket.write(ACCEPTANCE),
  'responds with HTTP/2': (socket) => socket.write(Buffer.from('000000040000000000', 'hex')),
} satisfies Record<string, TcpBalancer['onUpgrade']>;

export const UPGRADES: readonly Scenario[] = [
  scenario('a busy client moves, and then sends and receives more than its credit', async (fixture) => {
    const { db, first } = await upgraded(fixture);
    const value = 'v'.repeat(1_000_000);
    const written = await Promise.all(range(12).map((i) => db.send(put(`large${i}`, { value }))));
    for (const response of written) expectCode(response, 'OK');
    expect(readable(await db.send({ op: 'get', key: 'large11' })).value === value).toBe(true);
    await db.close();
    await eventually(() => expect(first.carriers).toEqual({ grpc: 0, upgrade: 0 }));
  }),

  scenario('the client option turns it off', async (fixture) => {
    const cluster = await fixture.cluster(1);
    await busy(await fixture.connect(cluster.endpoints, { pipelineUpgrade: false }), 100);
    expect(cluster.nodes[0]!.carriers.upgrade).toBe(0);
  }),

  scenario('no write overtakes one that is still on gRPC', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(TcpBalancer);
    const node = cluster.nodes[0]!;
    const { open, response } = await heldPut({ cluster, db });
    await eventually(async () => {
      await busy(db);
      expect(node.carriers.upgrade).toBeGreaterThan(0);
    });
    await busy(db);
    expect(hasMoved(balancer)).toBe(false);
    open('serve');
    expectCode(await response, 'OK');
    await upgrade(db, balancer);
  }),

  scenario('a client that always has a write in flight moves too', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(TcpBalancer);
    // A write ends only once the next has arrived, or when none follows.
    let endPrevious = (): void => {};
    cluster.script = () =>
      new Promise<Reaction>((resolve) => {
        endPrevious();
        endPrevious = () => resolve('serve');
        setTimeout(endPrevious, 20);
      });
    const write = async (): Promise<void> => {
      while (!hasMoved(balancer)) expectCode(await db.send(put('busy')), 'OK');
    };
    await Promise.all(range(4).map(write));
  }),

  scenario('a get that is lost on gRPC at the move is repeated, although later calls succeed', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(TcpBalancer);
    const { open, response } = await heldPut({ cluster, db });
    await eventually(async () => {
      await busy(db);
      expect(cluster.nodes[0]!.carriers.upgrade).toBeGreaterThan(0);
    });
    await busy(db);
    let isLost = true;
    cluster.script = ({ key }) => (key === 'lost' && isLost ? new Promise(() => {}) : 'serve');
    // The keepalive would end the connection only after this timeout.
    const lost = db.send({ op: 'get', key: 'lost', timeoutMs: 6000 });
    await eventually(() => expect(cluster.attemptsOf('lost')).not.toHaveLength(0));
    open('serve');
    await response;
    await busy(db);
    isLost = false;
    balancer.forget('grpc');
    let isDone = false;
    void lost.finally(() => (isDone = true));
    while (!isDone) await busy(db, 1);
    expectCode(await lost, 'OK');
  }),

  ...Object.entries(REFUSALS).map(([what, onUpgrade]) =>
    scenario(`no call fails or is repeated behind a proxy that ${what}, and the client remembers`, async (fixture) => {
      const { cluster, balancer, db } = await fixture.balanced(TcpBalancer);
      balancer.onUpgrade = onUpgrade;
      await eventually(async () => {
        await busy(db);
        expect(balancer.upgrades).toBe(1);
      });
      await busy(db);
      cluster.nodes[0]!.link.reset();
      await busy(db, 100);
      expect(balancer.upgrades).toBe(1);
    }),
  ),

  scenario('it stays on gRPC if the second connection reaches another node', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(TcpBalancer);
    balancer.upgradeTarget = cluster.endpoints[1]!;
    await eventually(async () => {
      await busy(db);
      expect(balancer.upgrades).toBe(1);
    });
    await busy(db);
    expect(cluster.attempts.filter(({ node }) => node !== cluster.nodes[0])).toEqual([]);
  }),

  scenario('a silent drop of only the upgraded connection is noticed', async (fixture) => {
    const { cluster, balancer, db } = await upgraded(fixture);
    balancer.forget('upgraded');
    expectCode(await db.send(put('a', { ifAbsent: true })), 'OK');
    expectOneWrite(cluster.attemptsOf('a'));
    // That upgrade had worked, so the client tries another.
    await upgrade(db, balancer);
  }),

  scenario('a write whose connection is reset is applied once', async (fixture) => {
    const parts = await upgraded(fixture);
    const { open, response } = await heldPut(parts);
    parts.first.link.reset();
    open('serve');
    expectCode(await response, 'OK');
    expectOneWrite(parts.cluster.attemptsOf('a'));
  }),

  scenario('a draining node delivers its results, and later calls go elsewhere', async (fixture) => {
    const parts = await upgraded(fixture);
    const { cluster, balancer, db, first, second } = parts;
    const { open, response } = await heldPut(parts);
    balancer.target = second.address;
    const drained = first.drain();
    open('serve');
    expectCode(await response, 'OK');
    await drained;
    expectOneWrite(cluster.attemptsOf('a'));
    expectCode(await db.send(put('b')), 'OK');
  }),

  scenario('calls leave a node whose pongs say that it is not ready', async (fixture) => {
    const { cluster, balancer, db, first, second } = await upgraded(fixture);
    cluster.script = ({ node }) => (node === first ? 'ignore' : 'serve');
    first.ready = false;
    balancer.target = second.address;
    expectCode(await db.send(put('a', { ifAbsent: true })), 'OK');
    expectOneWrite(cluster.attemptsOf('a'));
  }),
];
