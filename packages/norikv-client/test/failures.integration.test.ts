import { createServer } from 'node:net';
import { describe, expect, test } from 'vitest';
import { NoriClient } from '../src/index.js';
import { errorDetail } from './support/fake-node.js';
import { afterwards, clock, connect, failure, sleep, startNode, text, until } from './support/harness.js';

describe('connecting', () => {
  test('skips an endpoint that is dead', async () => {
    const dead = await startNode();
    await dead.stop();
    const node = await startNode();
    const client = await connect([dead, node]);
    await client.put('a', '1');
    expect(text((await client.get('a'))?.value)).toBe('1');
  });

  test.each(['LOCALHOST', '127.1'])('accepts the host %s, which URL normalizes', async (host) => {
    const node = await startNode();
    // In real time, because the virtual clock does not wait for a DNS lookup.
    const client = await NoriClient.connect({ endpoints: [node.address.replace('127.0.0.1', host)] });
    afterwards(() => client.close());
    await client.put('a', '1');
    expect(node.keys).toEqual(['a']);
  });

  test('skips an endpoint that accepts connections but never responds', async () => {
    const silent = await startNode({ silent: true });
    const client = await connect([silent, await startNode()]);
    await client.put('a', '1');
  });

  test('fails naming each endpoint and its cause if none can be reached', async () => {
    const dead = await startNode();
    await dead.stop();
    const error = await failure(connect(dead, { connectTimeoutMs: 50 }));
    expect(error.code).toBe('UNAVAILABLE');
    expect(error.message).toMatch(/ECONNREFUSED/);
    expect(error.details.attempts).toMatchObject([{ address: dead.address, code: 'UNAVAILABLE' }]);
  });

  test('fails at its deadline if the only endpoint is silent', async () => {
    const silent = await startNode({ silent: true });
    const error = await failure(connect(silent, { timeoutMs: 60 }));
    expect(error.code).toBe('UNAVAILABLE');
  });

  test('fails if the endpoint speaks another protocol', async () => {
    const server = createServer((socket) => socket.on('error', () => {}).end('HTTP/1.1 400 Bad Request\r\n\r\n'));
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    afterwards(async () => server.close());
    const { port } = server.address() as { port: number };
    const error = await failure(
      connect([], { endpoints: `127.0.0.1:${port}`, reconnectDelayMinMs: 1, connectTimeoutMs: 500 }),
    );
    expect([error.code, error.message]).toEqual([
      'UNAVAILABLE',
      expect.stringMatching(/HTTP port \(8080 by default\)/),
    ]);
  });

  test('rejects a node with another key hash or cluster ID', async () => {
    const node = await startNode();
    const wrong = await failure(connect(node, { clusterId: 'ab'.repeat(16) }));
    expect([wrong.code, wrong.message]).toEqual(['CLUSTER_MISMATCH', expect.stringMatching(/0909.*not to abab/)]);
    await connect(node, { clusterId: '09'.repeat(16).toUpperCase() });
    for (const view of [
      { ...node.view, keyHash: 'crc32' },
      { ...node.view, shardCount: 0 },
      { ...node.view, clusterId: new Uint8Array(3) },
    ]) {
      const other = await startNode({ view });
      expect((await failure(connect(other))).code).toBe('CLUSTER_MISMATCH');
    }
  });

  test('waits for its own node while another endpoint belongs to a different cluster', async () => {
    const node = await startNode();
    const other = await startNode();
    await other.stop();
    const client = await connect([node, other]);
    await client.put('a', '1');
    other.view = { ...other.view, clusterId: new Uint8Array(16).fill(1) };
    await other.listen();
    await node.stop();
    const channels = () => client.stats().channels;
    await until(() => channels().every(({ state }) => state !== 'ready'));
    const scans = () => Array.from({ length: 10 }, () => client.scan().next());
    const early = scans();
    await until(() => channels().some(({ lastError }) => lastError?.includes('belongs to cluster') === true));
    const late = scans();
    await node.listen();
    for (const { value } of await Promise.all([...early, ...late])) expect(text(value?.key)).toBe('a');
  });

  test('sends nothing to a node that now belongs to another cluster', async () => {
    const node = await startNode();
    const client = await connect(node);
    await client.put('a', '1');
    await node.stop();
    node.view = { ...node.view, clusterId: new Uint8Array(16).fill(1) };
    await node.listen();
    await until(() => client.stats().channels[0]?.lastError?.includes('belongs to cluster') === true);
    const rows = node.rows.length;
    expect((await failure(client.put('a', '2'))).code).toBe('CLUSTER_MISMATCH');
    expect(node.rows.length).toBe(rows);
  });
});

describe('deadlines and cancellation', () => {
  test('without a response, a read fails with DEADLINE_EXCEEDED and a write with OUTCOME_UNKNOWN', async () => {
    const node = await startNode({ onRow: () => 'silence' });
    const client = await connect(node);
    const [read, write] = await Promise.all([
      failure(client.get('a', { timeoutMs: 50 })),
      failure(client.put('a', '1', { timeoutMs: 50 })),
    ]);
    expect(read.code).toBe('DEADLINE_EXCEEDED');
    expect(read.details.attempts).toMatchObject([{ address: node.address, node: 'n1', code: 'DEADLINE_EXCEEDED' }]);
    expect(write.code).toBe('OUTCOME_UNKNOWN');
    expect(client.stats()).toMatchObject({ pending: 0, pendingBytes: 0 });
  });

  test('operations queued without a connection time out and are never sent', async () => {
    const node = await startNode();
    const client = await connect(node);
    await node.stop();
    await until(() => client.stats().channels[0]?.state !== 'ready');
    const errors = await Promise.all([
      failure(client.put('a', '1', { timeoutMs: 40 })),
      failure(client.get('a', { timeoutMs: 40 })),
      failure(client.batch([{ type: 'delete', key: 'a' }], { timeoutMs: 40 })),
    ]);
    for (const error of errors) {
      expect(error.code).toBe('DEADLINE_EXCEEDED');
      expect(error.message).toMatch(/not connected to 127\.0\.0\.1.*(ECONNREFUSED|closed)/);
      expect(error.details.attempts).toHaveLength(1);
    }
    await node.listen();
    await client.put('b', '1');
    expect(node.keys).toEqual(['b']);
  });

  test('an operation times out during backoff, and the error lists its attempts', async () => {
    const node = await startNode({ onRow: () => errorDetail('UNAVAILABLE', { message: 'Draining' }) });
    const client = await connect(node);
    const error = await failure(client.get('a', { timeoutMs: 100 }));
    expect(['DEADLINE_EXCEEDED', 'UNAVAILABLE']).toContain(error.code);
    expect(error.message).toMatch(/Draining/);
    expect(error.details.attempts.length).toBeGreaterThan(1);
    // The last attempt may have been in flight at the deadline.
    for (const { code } of error.details.attempts.slice(0, -1)) expect(code).toBe('UNAVAILABLE');
    for (const attempt of error.details.attempts) {
      expect(attempt).toMatchObject({ node: 'n1', address: node.address, epoch: 1 });
      expect(attempt.shard).toBeGreaterThanOrEqual(0);
      expect(Math.abs(attempt.startedMs - clock.now())).toBeLessThan(200);
    }
  });

  test('an abort fails queued and in-flight operations, and cancels the latter on the node', async () => {
    const node = await startNode();
    const client = await connect(node);
    await client.put('warm', 'up');
    node.onRow = () => 'silence';
    const reason = new Error('changed my mind');
    const before = await failure(client.get('a', { signal: AbortSignal.abort(reason) }));
    expect([before.code, before.cause]).toEqual(['CANCELLED', reason]);

    const controller = new AbortController();
    const read = failure(client.get('a', { signal: controller.signal }));
    const write = failure(client.put('a', '1', { signal: controller.signal }));
    const queuedController = new AbortController();
    const queued = failure(client.put('q', '1', { signal: queuedController.signal }));
    queuedController.abort(reason);
    expect([(await queued).code, (await queued).cause]).toEqual(['CANCELLED', reason]);

    await until(() => node.rows.length === 3);
    controller.abort(reason);
    expect((await read).code).toBe('CANCELLED');
    expect((await write).code).toBe('OUTCOME_UNKNOWN');
    await until(() => node.cancels.length === 2);
    expect(node.cancels).toEqual(node.rows.slice(1).map((row) => row.id));
    expect(node.keys).toEqual(['warm']);
  });

  test('an abort fails operations queued without a connection', async () => {
    const node = await startNode();
    const client = await connect(node);
    await node.stop();
    await until(() => client.stats().channels[0]?.state !== 'ready');
    const controller = new AbortController();
    const many = Array.from({ length: 300 }, (_, i) =>
      failure(client.put(`k${i}`, '1', { signal: controller.signal })),
    );
    setImmediate(() => controller.abort());
    expect(new Set((await Promise.all(many)).map((error) => error.code))).toEqual(new Set(['CANCELLED']));
    await node.listen();
    await client.put('b', '1');
    expect(node.keys).toEqual(['b']);
  });

  test('late responses to abandoned operations are ignored', async () => {
    const node = await startNode();
    const client = await connect(node);
    await client.put('a', 'one');
    let release = () => {};
    node.onRows = (rows, call) => {
      release = () => call.respond(rows);
    };
    const reads = await Promise.all([
      failure(client.get('a', { timeoutMs: 30 })),
      failure(client.put('b', '1', { timeoutMs: 30 })),
    ]);
    expect(reads.map((error) => error.code)).toEqual(['DEADLINE_EXCEEDED', 'OUTCOME_UNKNOWN']);
    release();
    node.onRows = undefined;
    expect(text((await client.get('a'))?.value)).toBe('one');
    expect(client.stats().channels[0]).toMatchObject({ reconnects: 0 });
  });
});

describe('retries', () => {
  test('of a write whose connection was lost carry the same sequence, and it is applied once', async () => {
    const node = await startNode();
    const client = await connect(node);
    let first = true;
    node.onRows = (rows, call) => {
      if (!first) return call.respond(rows);
      first = false;
      // The write is applied, but the response is lost with the connection.
      const { stream } = call;
      stream.cork();
      call.respond(rows);
      node.dropConnections();
    };
    const { version } = await client.put('a', '1', { ifAbsent: true });
    const [sent, again] = node.rows;
    expect(again).toMatchObject({ sequence: sent!.sequence, client: sent!.client, key: sent!.key });
    expect(sent!.ageMs).toBe(0);
    expect(again!.ageMs).toBeGreaterThan(0);
    expect(again!.floor).toBeLessThanOrEqual(again!.sequence);
    expect(version).toEqual({ term: 1, index: 1 });
    expect(client.stats()).toMatchObject({ retries: 1, failed: 0 });
    await client.put('b', '2');
    expect(node.rows.at(-1)).toMatchObject({ sequence: sent!.sequence + 1, floor: sent!.sequence + 1 });
  });

  test('of a commit that timed out carry the same sequence', async () => {
    const node = await startNode();
    let count = 0;
    node.onRow = () => (++count < 3 ? errorDetail('COMMIT_TIMEOUT') : undefined);
    const client = await connect(node);
    await client.put('a', '1');
    expect(new Set(node.rows.map((row) => row.sequence)).size).toBe(1);
    expect(node.rows.length).toBe(3);
  });

  test('never turn a write that may have been applied into a plain failure', async () => {
    const node = await startNode();
    let count = 0;
    node.onRow = () => errorDetail(['COMMIT_TIMEOUT', 'QUORUM_UNAVAILABLE'][count++] ?? 'PERMISSION_DENIED');
    const client = await connect(node);
    const error = await failure(client.put('a', '1'));
    expect(error.code).toBe('OUTCOME_UNKNOWN');
    expect(error.message).toMatch(/PERMISSION_DENIED/);
    const codes = error.details.attempts.map((attempt) => attempt.code);
    expect(codes).toEqual(['COMMIT_TIMEOUT', 'QUORUM_UNAVAILABLE', 'PERMISSION_DENIED']);
    count = 0;
    node.onRow = () => (++count === 1 ? errorDetail('COMMIT_TIMEOUT') : errorDetail('VERSION_MISMATCH'));
    expect((await failure(client.put('a', '1', { ifVersion: { term: 1, index: 1 } }))).code).toBe('VERSION_MISMATCH');
  });

  test('are not made after permanent errors', async () => {
    const node = await startNode();
    const client = await connect(node);
    const codes = [
      'INVALID_ARGUMENT',
      'ALREADY_EXISTS',
      'QUORUM_UNAVAILABLE',
      'RESOURCE_EXHAUSTED',
      'OUTCOME_UNKNOWN',
      'CORRUPTION',
      'INTERNAL',
      'UNIMPLEMENTED',
    ] as const;
    for (const code of codes) {
      node.onRow = () => errorDetail(code);
      expect((await failure(client.put('a', '1'))).code).toBe(code);
    }
    expect(node.rows).toHaveLength(codes.length);
    expect(client.stats().failures).toEqual(Object.fromEntries(codes.map((code) => [code, 1])));
  });

  test('wait for the delay that a node requests, if the deadline allows it', async () => {
    const node = await startNode();
    let count = 0;
    node.onRow = () => (++count === 1 ? errorDetail('RESOURCE_EXHAUSTED', { retryAfterMs: 20 }) : undefined);
    const client = await connect(node);
    await client.put('a', '1');
    expect(count).toBe(2);
    node.onRow = () => errorDetail('RESOURCE_EXHAUSTED', { retryAfterMs: 60_000 });
    const error = await failure(client.put('a', '1'));
    expect([error.code, error.details.retryAfterMs]).toEqual(['RESOURCE_EXHAUSTED', 60_000]);
  });

  test('follow a leader hint immediately and cache it', async () => {
    const leader = await startNode();
    const follower = await startNode();
    const stores = [follower, leader].map((node, i) => ({ nodeId: `n${i}`, store: 0, address: node.address }));
    leader.view = { ...leader.view, stores };
    follower.view = { ...follower.view, stores };
    follower.onRow = () => errorDetail('NOT_LEADER', { leaderAddress: leader.address });
    const client = await connect([follower, leader]);
    await client.put('{t}a', '1');
    await client.put('{t}b', '1');
    expect(leader.keys).toEqual(['{t}a', '{t}b']);
    expect(follower.rows).toHaveLength(1);
  });

  test('wait for a leader to be elected', async () => {
    const node = await startNode();
    let count = 0;
    node.onRow = () => (++count < 4 ? errorDetail('NOT_LEADER') : undefined);
    const client = await connect(node);
    await client.put('a', '1');
    expect(node.rows).toHaveLength(4);
  });

  test('go to the leader of a new view while the old one is still being dialled', async () => {
    const [a, b] = [await startNode(), await startNode()];
    const stores = [a, b].map((node, i) => ({ nodeId: `n${i}`, store: 0, address: node.address }));
    for (const node of [a, b]) node.view = { ...node.view, stores };
    const client = await connect([a, b]);
    await client.put('k', '1');
    expect(a.keys).toEqual(['k']);
    await until(() => client.stats().channels.filter((channel) => channel.state === 'ready').length === 2);
    b.onRow = () => errorDetail('NOT_LEADER', { leaderAddress: a.address });
    await a.stop();
    const write = client.put('k', '2');
    await until(() => b.rows.length > 0);
    b.onRow = undefined;
    b.publish({ shardLeaders: new Array(16).fill(2) });
    await write;
    expect(b.keys).toEqual(['k']);
  });

  test('resend reads and writes to the new leader while the old one does not respond', async () => {
    const [a, b] = [await startNode(), await startNode()];
    const stores = [a, b].map((node, i) => ({ nodeId: `n${i}`, store: 0, address: node.address }));
    const terms = (term: bigint) => new Array(16).fill(term);
    for (const node of [a, b]) node.view = { ...node.view, stores, shardTerms: terms(1n) };
    const client = await connect([a, b], { pingIntervalMs: 60_000 });
    await client.put('k', '1');
    await until(() => client.stats().channels.filter((channel) => channel.state === 'ready').length === 2);
    a.onRow = () => 'silence';
    const [write, read] = [client.put('k', '2'), client.get('other')];
    await until(() => a.rows.length === 3);
    // Leaders change within an epoch.
    b.publish({ epoch: b.view.epoch, shardLeaders: new Array(16).fill(2), shardTerms: terms(2n) });
    await write;
    expect(await read).toBeUndefined();
    expect(b.keys).toEqual(['k']);
    const [first, again] = [a.rows, b.rows].map(
      (rows) => rows.find(({ kind, value }) => kind === 2 && value[0] === 50)!,
    );
    expect(again).toMatchObject({ sequence: first!.sequence, client: first!.client });
    expect(again!.ageMs).toBeGreaterThan(0);
    // The old leader's view of the old term must not reinstate it.
    a.publish({ epoch: a.view.epoch });
    await client.put('k', '3');
    expect(client.stats()).toMatchObject({ pending: 0, failed: 0 });
    expect(a.rows).toHaveLength(3);
  });
});

describe('connections', () => {
  test('reconnect after a node restart under load without losing an operation', async () => {
    const node = await startNode();
    const client = await connect(node);
    let done = 0;
    let running = true;
    const callers = Array.from({ length: 32 }, async (_, caller) => {
      for (let i = 0; running; i++) {
        await client.put(`k${caller}`, `${i}`);
        done++;
      }
    });
    for (let round = 0; round < 5; round++) {
      const before = done;
      await until(() => done > before + 100);
      await node.stop();
      await node.listen();
    }
    const before = done;
    await until(() => done > before + 100);
    running = false;
    await Promise.all(callers);
    expect(client.stats()).toMatchObject({ failed: 0, pending: 0, pendingBytes: 0 });
    expect(client.stats().channels[0]!.reconnects).toBeGreaterThanOrEqual(5);
  });

  test('reconnect after garbage, a partial frame or an unsolicited result', async () => {
    const node = await startNode();
    const client = await connect(node);
    await client.put('a', 'one');
    const faults: ((send: (raw: Uint8Array) => void, end: () => void) => void)[] = [
      (send) => send(new TextEncoder().encode('HTTP/1.1 500 Oops\r\n\r\n')),
      (send) => send(Uint8Array.of(0, 0, 0, 0, 3, 255, 255, 255)),
      (send) => send(Uint8Array.of(0, 255, 255, 255, 255)),
      (send) => send(Uint8Array.of(1, 0, 0, 0, 0)),
      (send) => send(Uint8Array.of(0, 0, 0, 0, 7, 10, 2, 231, 7, 18, 1, 1)),
      (send, end) => {
        send(Uint8Array.of(0, 0, 0, 0, 200, 1, 2, 3));
        end();
      },
      (_, end) => end(),
    ];
    for (const fault of faults) {
      node.onRows = (_rows, call) => {
        node.onRows = undefined;
        fault(
          (raw) => call.stream.write(raw),
          () => call.stream.end(),
        );
      };
      expect(text((await client.get('a'))?.value)).toBe('one');
    }
    expect(client.stats().channels[0]!.reconnects).toBe(faults.length);
  });

  test('end when the node does not reply to pings', async () => {
    const node = await startNode();
    const client = await connect(node, { pingIntervalMs: 20, pingTimeoutMs: 30, connectTimeoutMs: 30 });
    await client.put('a', '1');
    const frozen = await freeze(node.address);
    afterwards(async () => frozen.close());
    // A second client, connected through a proxy that goes silent.
    const through = await connect([], {
      endpoints: [frozen.address],
      pingIntervalMs: 20,
      pingTimeoutMs: 30,
      connectTimeoutMs: 30,
    });
    await through.put('b', '1');
    frozen.freeze();
    await until(() => through.stats().channels[0]?.lastError?.includes('ping') === true);
    expect((await failure(through.get('b', { timeoutMs: 50 }))).code).toBe('DEADLINE_EXCEEDED');
    frozen.thaw();
    expect(text((await through.get('b'))?.value)).toBe('1');
  });

  test('let a draining node finish its operations, then reconnect', async () => {
    const node = await startNode();
    const client = await connect(node);
    await client.put('a', '1');
    let answer = () => {};
    node.onRows = (rows, call) => {
      node.onRows = undefined;
      answer = () => call.respond(rows);
    };
    const slow = client.get('a');
    await until(() => node.rows.length === 2);
    node.goAway();
    await sleep(10);
    answer();
    expect(text((await slow)?.value)).toBe('1');
    expect(text((await client.get('a'))?.value)).toBe('1');
    expect(client.stats()).toMatchObject({ failed: 0 });
  });
});

describe('bounds', () => {
  test('operations beyond the pending limits fail immediately until others settle', async () => {
    const node = await startNode({ onRows: () => {} });
    const client = await connect(node, { pendingOperationsMax: 10, pendingBytesMax: 10_000 });
    const pending = Array.from({ length: 10 }, () => client.get('a', { timeoutMs: 50 }).catch((error) => error.code));
    const full = await failure(client.get('b'));
    expect(full.code).toBe('RESOURCE_EXHAUSTED');
    expect(full.message).toMatch(/Client queue full: 10 operations.*pendingOperationsMax/);
    expect(full.stack).toBe(`NoriError: ${full.message}`);
    expect(new Set(await Promise.all(pending))).toEqual(new Set(['DEADLINE_EXCEEDED']));
    expect((await failure(client.put('b', 'x'.repeat(10_000)))).code).toBe('RESOURCE_EXHAUSTED');
    node.onRows = undefined;
    await client.put('b', 'x'.repeat(1000));
  });

  test('operations beyond the in-flight limit are queued', async () => {
    const node = await startNode();
    let most = 0;
    let held: (() => void)[] = [];
    node.onRows = (rows, call) => {
      held.push(() => call.respond(rows));
    };
    const client = await connect(node, { inFlightBytesMax: 50_000 });
    const writes = Promise.all(Array.from({ length: 400 }, (_, i) => client.put(`k${i}`, new Uint8Array(1000))));
    let all = false;
    writes.then(() => {
      all = true;
    });
    while (!all) {
      most = Math.max(most, client.stats().channels[0]!.inFlight);
      const now = held;
      held = [];
      for (const answer of now) answer();
      await sleep(1);
    }
    expect(most).toBeLessThan(400);
    expect(node.keys).toHaveLength(400);
  });
});

describe('closing', () => {
  test('rejects pending and later operations', async () => {
    const node = await startNode({ onRow: (row) => (row.key[0] === 0x61 ? undefined : 'silence') });
    const client = await connect(node);
    await client.put('a', '1');
    const read = failure(client.get('b'));
    const write = failure(client.put('b', '1'));
    await until(() => node.rows.length === 3);
    const queued = failure(client.put('c', '1'));
    await client.close();
    await client.close();
    expect((await read).code).toBe('CLIENT_CLOSED');
    expect((await write).code).toBe('OUTCOME_UNKNOWN');
    expect((await queued).code).toBe('CLIENT_CLOSED');
    expect((await failure(client.get('a'))).code).toBe('CLIENT_CLOSED');
    expect(client.stats()).toMatchObject({ pending: 0, pendingBytes: 0, channels: [] });
  });

  test('happens at the end of an await using scope', async () => {
    const node = await startNode();
    let outside: NoriClient;
    {
      await using client = await connect(node);
      outside = client;
      await client.put('a', '1');
    }
    expect((await failure(outside.get('a'))).code).toBe('CLIENT_CLOSED');
  });
});

/** A proxy that can drop all traffic without closing connections, like a hung machine. */
const freeze = async (target: string) => {
  const { connect: dial } = await import('node:net');
  const [host, port] = target.split(':') as [string, string];
  const sockets = new Set<import('node:net').Socket>();
  let frozen = false;
  const server = createServer({ noDelay: true }, (inner) => {
    const outer = dial({ host, port: Number(port), noDelay: true });
    for (const [from, to] of [
      [inner, outer],
      [outer, inner],
    ] as const) {
      sockets.add(from);
      from.on('data', (chunk) => !frozen && to.write(chunk));
      from.on('error', () => {});
      from.on('close', () => {
        sockets.delete(from);
        to.destroy();
      });
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return {
    address: `127.0.0.1:${(server.address() as { port: number }).port}`,
    freeze: () => {
      frozen = true;
    },
    thaw: () => {
      frozen = false;
    },
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
};
