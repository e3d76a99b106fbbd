// "Replacing a connection" in docs/sdks/failures.md. The client has one endpoint, which leads to the first node until
// that has a fault, and then to the second.
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { type Balancer, GrpcProxy, TcpBalancer } from '../balancers.js';
import { readable } from '../driver.js';
import type { Reaction, ScriptedCluster, ScriptedNode } from '../scripted-cluster.js';
import { change } from '../scripted-watches.js';
import { Session } from '../session.js';
import { eventually, expectCode, expectOneWrite, type Fixture, put, range, type Scenario } from './scenario.js';

type Kind = new (target: string) => Balancer;
type Fault = (node: ScriptedNode, cluster: ScriptedCluster) => void;

/** No stream is silent for long enough to count as lost. */
const PATIENT = { progressIntervalMs: 60_000 };

const holdAll = (node: ScriptedNode, cluster: ScriptedCluster, reaction: Reaction = 'ignore'): void => {
  cluster.script = (attempt) => (attempt.node === node ? reaction : 'serve');
  cluster.watches.silence();
};

const FAULTS = {
  'is frozen': ({ link }) => {
    link.mode = 'held';
  },
  'says that it has no quorum': (node, cluster) => {
    holdAll(node, cluster);
    node.quorum.set(true);
  },
  // These two are what the nodes of 0.4 do.
  'holds all calls and is not ready': (node, cluster) => {
    holdAll(node, cluster);
    node.ready = false;
  },
  'refuses all calls': (node, cluster) => holdAll(node, cluster, 'QUORUM_UNAVAILABLE'),
} satisfies Record<string, Fault>;

const breakFirst = (cluster: ScriptedCluster, balancer: Balancer, fault: Fault): void => {
  fault(cluster.nodes[0]!, cluster);
  balancer.target = cluster.endpoints[1]!;
};

/** A reaction that the scenario supplies later. */
const gate = () => {
  let open!: (reaction: Reaction) => void;
  return { reaction: new Promise<Reaction>((resolve) => (open = resolve)), open };
};

const behind = (kind: Kind, name: string, run: Scenario['run']): Scenario => ({
  name: `behind a ${kind === GrpcProxy ? 'gRPC proxy' : 'TCP balancer'}, ${name}`,
  needs: kind === GrpcProxy ? 'pipeline' : undefined,
  run,
});

const leaves = (kind: Kind, fault: keyof typeof FAULTS): Scenario =>
  behind(kind, `calls and watches leave a node that ${fault}`, async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(kind);
    // Without an unanswered call, the web client cannot tell that its watch has the same node.
    const hasWatch = fault !== 'refuses all calls' || fixture.offers('pipeline');
    const watch = hasWatch ? await new Session(db).started(PATIENT) : undefined;
    // In the web client, the watch has taken the only connection.
    expectCode(await db.send(put('before')), 'OK');
    // `fetch` may have closed that connection, and its next one must reach the broken node too.
    const mayReconnect = hasWatch && !fixture.offers('pipeline') && fault !== 'is frozen';
    if (mayReconnect) FAULTS[fault](cluster.nodes[0]!, cluster);
    else breakFirst(cluster, balancer, FAULTS[fault]);
    cluster.watches.publish(change('missed'));
    // With its condition, a put that is executed twice fails.
    const writing = db.send(put('a', { ifAbsent: true }));
    if (mayReconnect) {
      await eventually(() => expect(cluster.attemptsOf('a')).not.toEqual([]));
      balancer.target = cluster.endpoints[1]!;
    }
    const [written] = await Promise.all([writing, watch?.through('missed')]);
    expectCode(written, 'OK');
    expectOneWrite(cluster.attemptsOf('a'));
    expect(readable(await db.send({ op: 'scan', prefix: 'a' }))).toMatchObject({ entries: ['a'] });
  });

/** Sends a put that the first node holds, and waits until the second has refused a copy. */
const refuseCopy = async (fixture: Fixture, refusal: Reaction) => {
  const { cluster, balancer, db } = await fixture.balanced(TcpBalancer);
  const original = gate();
  breakFirst(cluster, balancer, (first) => {
    cluster.script = ({ node }) => (node === first ? original.reaction : refusal);
    first.quorum.set(true);
  });
  const response = db.send(put('a', { ifAbsent: true }));
  await eventually(() => expect(cluster.attemptsOf('a').map(({ node }) => node.nodeId)).toContain('n2'));
  return { cluster, original, response };
};

/** These run in CI. */
export const BALANCER_FAULTS: readonly Scenario[] = [
  leaves(TcpBalancer, 'is frozen'),
  leaves(GrpcProxy, 'is frozen'),
  leaves(GrpcProxy, 'says that it has no quorum'),
  behind(GrpcProxy, 'a new connection repeats the calls that the proxy sends to a frozen node', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(GrpcProxy);
    const paths = new Map<object, Set<string>>();
    // On each connection, the first call of each method hangs.
    balancer.choose = (path, connection) => {
      const seen = paths.get(connection) ?? new Set();
      const isRepeated = seen.has(path);
      paths.set(connection, seen.add(path));
      return cluster.endpoints[isRepeated ? 1 : 0]!;
    };
    FAULTS['is frozen'](cluster.nodes[0]!);
    expectCode(await db.send(put('a', { ifAbsent: true })), 'OK');
    expectOneWrite(cluster.attemptsOf('a'));
  }),
  behind(TcpBalancer, 'a denied copy does not mean that the write was not applied', async (fixture) => {
    const { response } = await refuseCopy(fixture, 'PERMISSION_DENIED');
    expectCode(await response, 'OUTCOME_UNKNOWN');
  }),
  behind(TcpBalancer, 'the result of the first attempt counts after its copy had no quorum', async (fixture) => {
    const { cluster, original, response } = await refuseCopy(fixture, 'QUORUM_UNAVAILABLE');
    await sleep(200);
    original.open('serve');
    expectCode(await response, 'OK');
    expectOneWrite(cluster.attemptsOf('a'));
  }),
  {
    name: 'a call leaves a node that says that it has no quorum before it is overdue',
    async run(fixture) {
      await eventually(async () => {
        const { cluster, db } = await fixture.connected(2);
        let isolated: ScriptedNode | undefined;
        cluster.script = ({ node }) => {
          (isolated ??= node).quorum.set(true);
          return node === isolated ? 'ignore' : 'serve';
        };
        const response = db.send(put('a'));
        await sleep(1_500);
        expect(new Set(cluster.attemptsOf('a').map(({ node }) => node)).size, 'nodes').toBe(2);
        expectCode(await response, 'OK');
      });
    },
  },
];

export const MORE_BALANCER_FAULTS: readonly Scenario[] = [
  leaves(TcpBalancer, 'says that it has no quorum'),
  ...[TcpBalancer, GrpcProxy].flatMap((kind) => [
    leaves(kind, 'holds all calls and is not ready'),
    leaves(kind, 'refuses all calls'),
    behind(kind, 'a lock is renewed through another node', async (fixture) => {
      const { cluster, balancer, db } = await fixture.balanced(kind);
      cluster.watches.script = () => 'UNIMPLEMENTED';
      const renewers = () => cluster.attempts.filter(({ request }) => request?.txn.writes[0]?.kind === 'touch');
      const lock = (await new Session(db).lock('lock', { ttlMs: 15_000 }))!;
      await eventually(() => expect(renewers()).not.toEqual([]));
      breakFirst(cluster, balancer, FAULTS['is frozen']);
      // A lock that is lost gets no further renewal.
      await eventually(() => expect(renewers().filter(({ node }) => node.nodeId === 'n2').length).toBeGreaterThan(1));
      expect(await lock.write('a', 'a')).toBe(true);
    }),
    behind(kind, 'an idle watch leaves a node that says that it has no quorum', async (fixture) => {
      const { cluster, balancer, db } = await fixture.balanced(kind);
      const watch = await new Session(db).started(PATIENT);
      const { feed } = cluster.watches.streams.at(-1)!;
      breakFirst(cluster, balancer, () => cluster.watches.silence());
      cluster.watches.script = (stream) => {
        if (stream.node.nodeId === 'n2') return 'serve';
        stream.feed.push({ cursor: '0', synced: false, noQuorum: true });
        return 'ignore';
      };
      cluster.watches.publish(change('missed'));
      feed.push({ cursor: '0', synced: false, noQuorum: true });
      await watch.through('missed');
    }),
    behind(kind, 'an idle watch leaves a silent node', async (fixture) => {
      const { cluster, balancer, db } = await fixture.balanced(kind);
      const watch = await new Session(db).started({ ...PATIENT, progressIntervalMs: 300 });
      breakFirst(cluster, balancer, () => cluster.watches.silence());
      cluster.watches.script = ({ node }) => (node.nodeId === 'n2' ? 'serve' : 'ignore');
      cluster.watches.publish(change('missed'));
      await watch.through('missed');
    }),
    behind(kind, 'calls with short deadlines leave a frozen node', async (fixture) => {
      const { cluster, balancer, db } = await fixture.balanced(kind);
      breakFirst(cluster, balancer, FAULTS['is frozen']);
      await eventually(async () => expectCode(await db.send(put('a', { timeoutMs: 500 })), 'OK'));
    }),
  ]),
  behind(GrpcProxy, 'a new connection counts although its health checks reach the isolated node', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(GrpcProxy);
    balancer.healthTarget = balancer.target;
    breakFirst(cluster, balancer, FAULTS['says that it has no quorum']);
    expectCode(await db.send(put('a', { ifAbsent: true })), 'OK');
  }),
  behind(GrpcProxy, 'a call whose first attempt hangs continues after its copy had no quorum', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(GrpcProxy, 3);
    const [, isolated, healthy] = cluster.nodes;
    breakFirst(cluster, balancer, FAULTS['is frozen']);
    cluster.script = ({ node }) => {
      if (node !== isolated) return 'serve';
      isolated.quorum.set(true);
      balancer.target = healthy!.address;
      return 'QUORUM_UNAVAILABLE';
    };
    expectCode(await db.send(put('a', { ifAbsent: true })), 'OK');
  }),
  behind(GrpcProxy, 'stale reads do not hide a node that holds all writes', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(GrpcProxy);
    breakFirst(cluster, balancer, (first) => {
      cluster.script = ({ node, kind }) => (node === first && kind === 'write' ? 'ignore' : 'serve');
    });
    let isOver = false;
    const response = db.send(put('a')).finally(() => (isOver = true));
    while (!isOver) {
      expectCode(await db.send({ op: 'get', key: 'b', consistency: 'stale' }), 'OK');
      await sleep(30);
    }
    expectCode(await response, 'OK');
  }),
  behind(TcpBalancer, 'a client tries again if the new connection reaches the same node', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(TcpBalancer);
    FAULTS['says that it has no quorum'](cluster.nodes[0]!, cluster);
    const before = balancer.connections;
    const response = db.send(put('a', { ifAbsent: true }));
    await eventually(() => expect(balancer.connections).toBeGreaterThan(before + 1));
    balancer.target = cluster.endpoints[1]!;
    expectCode(await response, 'OK');
  }),
  behind(
    TcpBalancer,
    'a call survives a connection that was dropped without notice, which is closed',
    async (fixture) => {
      const { cluster, balancer, db } = await fixture.balanced(TcpBalancer, 1);
      const { open } = balancer;
      balancer.forget();
      expectCode(await db.send(put('a', { ifAbsent: true })), 'OK');
      expectOneWrite(cluster.attemptsOf('a'));
      await eventually(() => expect(balancer.open).toBeLessThanOrEqual(open + 1));
    },
  ),
  behind(TcpBalancer, 'a slow node gets few connections, and its first result counts', async (fixture) => {
    const { cluster, balancer, db } = await fixture.balanced(TcpBalancer, 1);
    const before = balancer.connections;
    cluster.script = ({ identity }) => (identity!.ageMs === 0 ? sleep<'serve'>(12_000, 'serve') : 'ignore');
    // Go limits each attempt to 3 seconds, but a scripted node ignores that.
    expectCode(await db.send(put('a', { ifAbsent: true })), 'OK');
    expect(balancer.connections - before).toBeLessThanOrEqual(6);
  }),
  {
    ...behind(TcpBalancer, 'a saturated node gets no further connection', async (fixture) => {
      await eventually(async () => {
        const { cluster, balancer, db } = await fixture.balanced(TcpBalancer, 1);
        const before = balancer.connections;
        let queue = Promise.resolve<Reaction>('serve');
        cluster.script = () => (queue = queue.then(() => sleep(100, 'serve')));
        for (const response of await Promise.all(range(50).map((i) => db.send(put(`${i}`)))))
          expectCode(response, 'OK');
        expect([balancer.connections, cluster.attempts.length]).toEqual([before, 50]);
      });
    }),
    needs: 'pipeline',
  },
  behind(TcpBalancer, 'a value of 1 MiB crosses a slow link once in each direction', async (fixture) => {
    await eventually(async () => {
      const { cluster, db } = await fixture.balanced(TcpBalancer, 1);
      // About 250 kB/s, in chunks of 64 KiB.
      Object.assign(cluster.nodes[0]!.link, { delayMs: 260, windowBytes: 1 });
      const value = 'x'.repeat(2 ** 20);
      expectCode(await db.send(put('a', { value })), 'OK');
      expect(readable(await db.send({ op: 'get', key: 'a' })).value === value).toBe(true);
      expect(cluster.attemptsOf('a').map(({ kind }) => kind)).toEqual(['write', 'get']);
    });
  }),
  {
    name: 'a short outage of the whole network fails no call',
    async run(fixture) {
      const { cluster, db } = await fixture.connected(3);
      const outage = gate();
      cluster.script = () => outage.reaction;
      const responses = [db.send(put('first', { ifAbsent: true }))];
      for (const [at, { quorum }] of cluster.nodes.entries()) {
        await sleep(300);
        quorum.set(true);
        responses.push(db.send(put(`${at}`, { ifAbsent: true })), db.send({ op: 'get', key: 'a' }));
      }
      await sleep(3_000);
      for (const { quorum } of cluster.nodes) quorum.set(false);
      outage.open('serve');
      for (const response of await Promise.all(responses)) expectCode(response, 'OK');
      expectOneWrite(cluster.attemptsOf('first'));
    },
  },
];
