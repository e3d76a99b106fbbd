// The public API of `Swim` on real sockets, including bad input.

import { randomBytes } from 'node:crypto';
import { createSocket, Socket } from 'node:dgram';
import { mkdtemp, readFile, rm, truncate, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { RecordingMeter } from 'nori-observe';
import { type KeyMismatch, type MembershipEvent, PacketCodec, Swim, SwimJoinError, type SwimOptions } from 'nori-swim';
import { freePort, sleep, until } from 'nori-testkit';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { WAIT } from './helpers/processes.js';

/** A listener was opened there and closed again. */
const DEAD = `127.0.0.1:${await freePort()}`;
/** Too long for a DNS label, so the resolver rejects it without sending a query. */
const UNRESOLVABLE = 'x'.repeat(64);

const running: Swim[] = [];
afterEach(async () => {
  await Promise.all(running.splice(0).map((swim) => swim.close()));
});

/** Fast enough for tests, with the proportions of the defaults. */
const FAST = { probeIntervalMs: 100, probeTimeoutMs: 50, gossipIntervalMs: 40 } as const;

async function start(id: string, options: Partial<SwimOptions> = {}): Promise<Swim> {
  const swim = await Swim.start({ id, bind: '127.0.0.1:0', insecure: true, ...options });
  running.push(swim);
  return swim;
}

async function cluster(ids: readonly string[], options: Partial<SwimOptions> = {}): Promise<Swim[]> {
  const nodes: Swim[] = [];
  for (const id of ids) nodes.push(await start(id, options));
  for (const node of nodes.slice(1)) await node.join([nodes[0]!.address]);
  await until(() => nodes.every((node) => node.members().length === ids.length), WAIT);
  return nodes;
}

const collect = (swim: Swim): MembershipEvent[] => {
  const seen: MembershipEvent[] = [];
  void (async () => {
    for await (const event of swim.events()) seen.push(event);
  })();
  return seen;
};

const text = (value: string) => new TextEncoder().encode(value);

describe('joining', () => {
  test('resolves with the seed that responded, and all members converge', async () => {
    const a = await start('a', { zone: 'z1', metadata: text('hi') });
    const b = await start('b');
    expect(await b.join([DEAD, a.address])).toEqual({ contacted: [{ seed: a.address, id: 'a' }] });
    const [self, other] = b.members();
    expect(self).toMatchObject({ id: 'b', state: 'alive', address: b.address });
    expect(other).toMatchObject({ id: 'a', state: 'alive', zone: 'z1', metadata: text('hi'), incarnation: 1 });
    expect([a.isAlive('b'), b.isAlive('a'), b.isAlive('b'), b.isAlive('nobody')]).toEqual([true, true, true, false]);
  });

  test('rejects with every failed attempt if no seed responds', async () => {
    const a = await start('a');
    const error = await a.join([DEAD, `${UNRESOLVABLE}:7449`]).catch((reason: unknown) => reason);
    expect(error).toBeInstanceOf(SwimJoinError);
    expect(error).toMatchObject({ code: 'SWIM_JOIN_FAILED' });
    const { attempts, message } = error as SwimJoinError;
    expect(message).toContain(DEAD);
    expect(message).toContain(`${UNRESOLVABLE}:7449`);
    expect(attempts.map(({ seed, error: { code } }) => [seed, code])).toEqual(
      expect.arrayContaining([
        [DEAD, 'SWIM_SEED_UNREACHABLE'],
        [`${UNRESOLVABLE}:7449`, 'SWIM_SEED_UNRESOLVED'],
      ]),
    );
  });

  test('succeeds if any one seed responds', async () => {
    const a = await start('a');
    const b = await start('b');
    expect((await b.join([`${UNRESOLVABLE}:7449`, DEAD, a.address])).contacted).toHaveLength(1);
  });

  test('through a host name', async () => {
    const a = await start('a');
    const b = await start('b');
    await b.join([a.address.replace('127.0.0.1', 'localhost')]);
    expect(b.isAlive('a')).toBe(true);
  });

  test('with this node itself as the only seed is a cluster of one', async () => {
    const a = await start('a');
    expect(await a.join([a.address])).toEqual({ contacted: [] });
  });

  test('times out on a silent seed and names it', async () => {
    const silent = createServer(() => {});
    await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
    const a = await start('a', { protocol: { streamTimeoutMs: 100 } });
    const { port } = silent.address() as { port: number };
    await expect(a.join([`127.0.0.1:${port}`])).rejects.toThrow(/no response within 100 ms/);
    const signal = AbortSignal.abort(new Error('Enough.'));
    await expect(a.join([`127.0.0.1:${port}`], { signal })).rejects.toThrow('Enough.');
    silent.close();
  });

  test.each(['7449', 'host', '1.2.3.4:70000', '[::1]', '::1:7449', '127.0.0.1:0'])(
    'rejects the seed %s',
    async (seed) => {
      const a = await start('a');
      await expect(a.join([seed])).rejects.toMatchObject({ code: 'SWIM_INVALID_OPTION' });
    },
  );

  test('reports a protocol version mismatch in both directions', async () => {
    const a = await start('a');
    const newer = createServer((socket) => socket.end(Uint8Array.of(0, 0, 0, 8, 9, 0, 0, 0, 0, 0, 0, 0)));
    await new Promise<void>((resolve) => newer.listen(0, '127.0.0.1', resolve));
    const { port } = newer.address() as { port: number };
    const error = await a.join([`127.0.0.1:${port}`]).catch((reason: unknown) => reason);
    expect((error as SwimJoinError).attempts[0]?.error.code).toBe('SWIM_WIRE_VERSION');
    newer.close();
    const udp = createSocket('udp4');
    udp.send(Uint8Array.of(9, 0, 0, 0, 0, 0, 0), Number(a.address.split(':')[1]), '127.0.0.1');
    await until(() => a.stats().dropped.version === 1 + 1, WAIT);
    udp.close();
  });
});

test('over IPv6', async () => {
  const [a, b] = await cluster(['a', 'b'], { bind: '[::1]:0' });
  expect(a!.address).toMatch(/^\[::1\]:\d+$/);
  await until(() => a!.members()[1]?.udp === 'reachable', WAIT);
  expect(b!.isAlive('a')).toBe(true);
});

test('bound to all addresses, it can be reached over IPv4 and IPv6', async () => {
  const all = await start('all', { bind: '[::]:0', advertise: '127.0.0.1:0' });
  const port = all.address.split(':')[1];
  const [four, six] = [await start('four'), await start('six', { bind: '[::1]:0' })];
  await four.join([`127.0.0.1:${port}`]);
  await six.join([`[::1]:${port}`]);
  expect(
    all
      .members()
      .map(({ id }) => id)
      .sort(),
  ).toEqual(['all', 'four', 'six']);
  await until(() => all.members().find(({ id }) => id === 'four')?.udp === 'reachable', WAIT);
});

describe('the ID of a live node', () => {
  test('is refused to a later node, with both addresses', async () => {
    const [a, b] = await cluster(['a', 'b', 'c']);
    for (const seed of [a!, b!]) {
      const twin = await start('b');
      const error = await twin.join([seed.address]).catch((reason: unknown) => reason);
      expect(error).toMatchObject({ code: 'SWIM_ID_CONFLICT' });
      expect((error as Error).message).toContain(`${b!.address}, so the later one at ${twin.address}`);
    }
  });

  test('is given up by a later node when two clusters merge', async () => {
    const [a] = await cluster(['a', 'b'], { protocol: FAST });
    // Two clusters that know nothing of each other have a `b` each; then they meet.
    await new Promise((resolve) => setTimeout(resolve, 1_100));
    const [c, twin] = await cluster(['c', 'b'], { protocol: FAST });
    const seen = collect(twin!);
    await c!.join([a!.address]);
    await until(() => seen.some(({ type }) => type === 'conflict'), WAIT);
    await expect(twin!.join([a!.address])).rejects.toMatchObject({ code: 'SWIM_ID_CONFLICT' });
  });

  test('stops the later node safely in the middle of a packet', async () => {
    const later = await start('a');
    const ended = (async () => {
      for await (const { type } of later.events()) if (type === 'conflict') return true;
      return false;
    })();
    const codec = new PacketCodec('');
    const earlier = createSocket('udp4');
    await new Promise<void>((resolve) => earlier.bind(0, '127.0.0.1', resolve));
    const address = `127.0.0.1:${earlier.address().port}`;
    const say = (...messages: Parameters<PacketCodec['encode']>[0]) =>
      earlier.send(codec.encode(messages), Number(later.address.split(':')[1]), '127.0.0.1');
    earlier.on('message', (bytes) => {
      const ping = codec.decodePacket(bytes).find((message) => message.type === 'ping');
      if (ping === undefined) return;
      const { seq } = ping;
      // The second message would make the stopped node send a packet.
      say(
        { type: 'ack', seq, from: 'a', boot: 1, incarnation: 1, via: '' },
        { type: 'ping-request', seq, target: 'b', address, boot: 1, incarnation: 1, waitMs: 10, from: 'a' },
      );
    });
    say({ type: 'conflict', id: 'a', boot: 1, address });
    expect(await ended).toBe(true);
    await later.close();
    earlier.close();
  });
});

describe('bad options', () => {
  test.each([
    [{ id: '' }, 'SWIM_INVALID_OPTION', /id must be/],
    [{ id: 'x'.repeat(129) }, 'SWIM_INVALID_OPTION', /id must be/],
    [{ id: 'a\nb' }, 'SWIM_INVALID_OPTION', /id must be/],
    [{ id: 'a\ud800' }, 'SWIM_INVALID_OPTION', /id must be/],
    [{ id: 'a', bind: 'nowhere' }, 'SWIM_INVALID_OPTION', /bind must be host:port/],
    [{ id: 'a', bind: `${UNRESOLVABLE}:0` }, 'SWIM_INVALID_OPTION', /cannot be resolved/],
    [{ id: 'a', zone: 'z'.repeat(65) }, 'SWIM_INVALID_OPTION', /zone must be/],
    [{ id: 'a', cluster: 'z'.repeat(65) }, 'SWIM_INVALID_OPTION', /cluster must be/],
    [{ id: 'a', metadata: new Uint8Array(513) }, 'SWIM_METADATA_TOO_LARGE', /513 bytes; the limit is 512/],
    [{ id: 'a', keys: [new Uint8Array(16)] }, 'SWIM_BAD_KEY', /32 bytes/],
    [{ id: 'a', requireEncrypted: true }, 'SWIM_INVALID_OPTION', /need keys/],
    [
      { id: 'a', protocol: { probeIntervalMs: 1 } },
      'SWIM_INVALID_OPTION',
      /probeIntervalMs must be an integer from 10/,
    ],
    [{ id: 'a', protocol: { probeTimeoutMs: 500 } }, 'SWIM_INVALID_OPTION', /must be below probeIntervalMs/],
    [{ id: 'a', protocol: { messageBytesMax: 1_400 } }, 'SWIM_INVALID_OPTION', /messageBytesMax/],
    [{ id: 'a', advertise: '0.0.0.0:7449' }, 'SWIM_INVALID_OPTION', /advertise: 0\.0\.0\.0 is a wildcard/],
    [{ id: 'a', bind: '192.0.2.1:0' }, 'SWIM_LISTEN_FAILED', /Cannot listen on 192\.0\.2\.1/],
  ])('%o: %s', async (options, code, message) => {
    const failed = await Swim.start({ bind: '127.0.0.1:0', insecure: true, ...options }).catch(
      (error: unknown) => error,
    );
    expect(failed).toMatchObject({ code, message: expect.stringMatching(message) });
  });

  test.each([
    undefined,
    { id: 'a', keys: '' },
    { id: 'a', keys: null },
    { id: 'a', keys: [new Uint8Array(32)], encryptOutgoing: 0 },
    { id: 'a', stateFile: 7 },
    { id: 'a', bind: Symbol('here') },
    { id: 1n },
    { id: 'a', protocol: 5 },
    { id: 'a', protocol: { tcpFallback: 'false' } },
    { id: 'a', protocol: { lifeguard: { buddy: 0 } } },
  ])('of the wrong type are rejected: %o', async (options) => {
    const given = options && { bind: '127.0.0.1:0', ...options };
    await expect(Swim.start(given as never)).rejects.toMatchObject({ code: 'SWIM_INVALID_OPTION' });
  });

  test('include non-array seeds and an unknown rotation step', async () => {
    const key = new Uint8Array(32);
    const a = await Swim.start({ id: 'a', bind: '127.0.0.1:0', keys: [key] });
    for (const seeds of [undefined, a.address, 7] as never[]) {
      await expect(a.join(seeds)).rejects.toMatchObject({ code: 'SWIM_INVALID_OPTION' });
    }
    for (const step of [undefined, 'add', 'seal'] as never[]) {
      expect(() => a.rotateKey(step, key)).toThrow(expect.objectContaining({ code: 'SWIM_INVALID_OPTION' }));
    }
    await a.close();
  });

  test('a UDP or TCP port in use is reported with its address', async () => {
    const a = await start('a');
    const again = Swim.start({ id: 'b', bind: a.address });
    await expect(again).rejects.toMatchObject({
      code: 'SWIM_ADDRESS_IN_USE',
      message: expect.stringContaining(`${a.address} (TCP)`),
    });
    for (let attempt = 1; ; attempt++) {
      const udp = createSocket('udp4');
      await new Promise<void>((resolve) => udp.bind(0, '127.0.0.1', resolve));
      const bind = `127.0.0.1:${udp.address().port}`;
      const error = await Swim.start({ id: 'b', bind }).catch((cause) => cause);
      udp.close();
      // Another process may be using the same port number for TCP.
      if (attempt < 10 && String(error.message).includes('(TCP)')) continue;
      expect(error).toMatchObject({ code: 'SWIM_ADDRESS_IN_USE', message: expect.stringContaining(`${bind} (UDP)`) });
      break;
    }
  });
});

describe('metadata and messages', () => {
  test('reach all members', async () => {
    const [a, b, c] = await cluster(['a', 'b', 'c'], { protocol: FAST });
    const seen = [b!, c!].map(collect);
    a!.setMetadata(text('new'));
    a!.broadcast(text('hello'));
    await until(
      () => seen.every((events) => ['update', 'message'].every((type) => events.some((event) => event.type === type))),
      WAIT,
    );
    for (const events of seen) {
      expect(events).toContainEqual({ type: 'message', from: 'a', data: text('hello') });
      expect(events.find(({ type }) => type === 'update')).toMatchObject({
        member: { id: 'a', metadata: text('new') },
      });
    }
  });

  test('are rejected if they are strings', async () => {
    const a = await start('a');
    const refused = expect.objectContaining({ code: 'SWIM_INVALID_OPTION' });
    expect(() => a.broadcast('hello' as unknown as Uint8Array)).toThrow(refused);
    expect(() => a.setMetadata('hello' as unknown as Uint8Array)).toThrow(refused);
  });

  test('are rejected if too large or too many', async () => {
    const a = await start('a', { protocol: { messagesMax: 2 } });
    expect(() => a.setMetadata(new Uint8Array(513))).toThrow(
      expect.objectContaining({ code: 'SWIM_METADATA_TOO_LARGE' }),
    );
    expect(() => a.broadcast(new Uint8Array(513))).toThrow(expect.objectContaining({ code: 'SWIM_MESSAGE_TOO_LARGE' }));
    a.broadcast(new Uint8Array(512));
    a.broadcast(new Uint8Array(1));
    expect(() => a.broadcast(new Uint8Array(1))).toThrow(expect.objectContaining({ code: 'SWIM_QUEUE_FULL' }));
  });
});

test('leave marks a member as left, and close alone as dead', async () => {
  const meter = new RecordingMeter();
  const a = await start('a', { protocol: FAST, meter });
  const [b, c] = [await start('b', { protocol: FAST }), await start('c', { protocol: FAST })];
  await b.join([a.address]);
  await c.join([a.address]);
  await until(() => [a, b, c].every((node) => node.members().length === 3), WAIT);
  await until(() => meter.count('swim_rtt_seconds') > 0, WAIT);
  const seen = collect(a);
  await b.leave();
  await b.leave();
  expect(b.view().self.state).toBe('left');
  await until(() => seen.some(({ type }) => type === 'leave'), WAIT);
  await b.close();
  expect([a.isAlive('b'), a.view().others.find(({ id }) => id === 'b')?.state]).toEqual([false, 'left']);
  await c.close();
  await until(() => seen.some(({ type }) => type === 'confirm'), WAIT);
  expect(seen.filter((event) => event.type === 'confirm' && event.member.id === 'b')).toEqual([]);
  expect(seen.find(({ type }) => type === 'suspect')).toMatchObject({
    by: 'a',
    member: { id: 'c' },
    evidence: { tcp: 'failed' },
  });
  expect(a.members().map(({ id }) => id)).toEqual(['a']);

  const types = meter.events.map(({ type }) => type);
  expect(types).toEqual(expect.arrayContaining(['swim.alive', 'swim.leave', 'swim.suspect', 'swim.confirm']));
  expect(meter.events.find(({ type }) => type === 'swim.confirm')).toMatchObject({
    memberId: 'c',
    by: 'a',
    atMs: expect.any(Number),
  });
  expect(meter.value('swim_members', { state: 'dead' })).toBe(1);
  expect(meter.value('swim_members', { state: 'left' })).toBe(1);
  expect(meter.value('swim_failed_members_total')).toBe(1);
  expect(meter.value('swim_suspicions_total')).toBeGreaterThan(0);
  expect(meter.value('swim_packets_total', { operation: 'send' })).toBe(a.stats().packetsSent);
});

describe('keys', () => {
  const key = () => Uint8Array.from(randomBytes(32));

  test('rotate without losing a member', async () => {
    const [old, next] = [key(), key()];
    const nodes = await cluster(['a', 'b', 'c'], { keys: [old], protocol: FAST });
    for (const [step, which] of [
      ['install', next],
      ['use', next],
      ['remove', old],
    ] as const) {
      for (const node of nodes) {
        expect(node.rotateKey(step, which)).toHaveLength(step === 'remove' ? 1 : 2);
        await sleep(150);
      }
    }
    const { received, dropped } = nodes.reduce(
      (sum, node) => {
        const stats = node.stats();
        return { received: sum.received + stats.packetsReceived, dropped: sum.dropped + stats.dropped['unknown-key'] };
      },
      { received: 0, dropped: 0 },
    );
    expect(received).toBeGreaterThan(20);
    expect(dropped).toBe(0);
    const late = await start('late', { keys: [old] });
    await expect(late.join([nodes[0]!.address])).rejects.toMatchObject({ code: 'SWIM_JOIN_FAILED' });
  });

  test('can be enabled node by node in a running cluster', async () => {
    const shared = key();
    const nodes = await cluster(['a', 'b', 'c'], { protocol: FAST });
    const phases = [
      { keys: [shared], encryptOutgoing: false },
      { keys: [shared], encryptOutgoing: true, requireEncrypted: false },
      { keys: [shared] },
    ];
    for (const phase of phases) {
      for (const [i, node] of nodes.entries()) {
        const { id, address } = node;
        await node.close();
        nodes[i] = await start(id, { bind: address, protocol: FAST, ...phase });
        await nodes[i]!.join(nodes.filter((other) => other.id !== id).map((other) => other.address));
        await until(() => nodes.every((each) => each.members().length === 3), WAIT);
      }
    }
    const plain = await start('plain');
    await expect(plain.join([nodes[0]!.address])).rejects.toMatchObject({ code: 'SWIM_JOIN_FAILED' });
    expect(nodes[0]!.stats().dropped['not-encrypted']).toBeGreaterThan(0);
  });

  test('are replaced at once by setKeys, or not at all', async () => {
    const [old, next] = [Array.from({ length: 16 }, key), Array.from({ length: 16 }, key)];
    const a = await start('a', { keys: old });
    const ids = a.setKeys(next);
    for (const wrong of [[], [key(), new Uint8Array(31)], [...old, key()]]) {
      expect(() => a.setKeys(wrong)).toThrow(expect.objectContaining({ code: 'SWIM_BAD_KEY' }));
    }
    expect(a.rotateKey('install', next[0]!)).toEqual(ids);
    await (await start('b', { keys: [next[15]!, next[0]!] })).join([a.address]);
    await expect((await start('c', { keys: old })).join([a.address])).rejects.toThrow('wrong key');
  });

  const [one, two] = [key(), key()];
  test.each<[string, Partial<SwimOptions>, Partial<SwimOptions>, string, string]>([
    ['another key', { keys: [two] }, { keys: [one] }, 'unknown-key', 'unknown-key'],
    ['no key', {}, { keys: [one] }, 'unknown-key', 'not-encrypted'],
    ['a key that nobody else has', { keys: [one] }, {}, 'not-encrypted', 'unknown-key'],
    ['a key promoted too early', { keys: [two, one] }, { keys: [one] }, 'rejected', 'unknown-key'],
    ['plaintext', { keys: [one], encryptOutgoing: false }, { keys: [one] }, 'rejected', 'not-encrypted'],
    ['encryption too early', { keys: [one], requireEncrypted: false }, {}, 'rejected', 'unknown-key'],
  ])('that differ are reported on both sides of a join: %s', async (_, joining, seeding, atJoiner, atSeed) => {
    const [joinerSaw, seedSaw]: [KeyMismatch[], KeyMismatch[]] = [[], []];
    const joiner = await start('joiner', { ...joining, onKeyMismatch: (each) => joinerSaw.push(each) });
    const seed = await start('seed', { ...seeding, onKeyMismatch: (each) => seedSaw.push(each) });
    const attempts = [{ error: { code: 'SWIM_SEED_UNREACHABLE' } }];
    await expect(joiner.join([seed.address])).rejects.toMatchObject({ code: 'SWIM_JOIN_FAILED', attempts });
    expect(joinerSaw[0]).toEqual({ address: seed.address, problem: atJoiner });
    expect(seedSaw[0]).toMatchObject({ problem: atSeed });
    expect([joiner.members().length, seed.members().length]).toEqual([1, 1]);
  });

  test('count the plaintext that a node still accepts', async () => {
    const a = await start('a', { keys: [one], requireEncrypted: false });
    await (await start('sealed', { keys: [one] })).join([a.address]);
    expect(a.stats().plaintextReceived).toBe(0);
    await (await start('plain', { keys: [one], encryptOutgoing: false })).join([a.address]);
    expect(a.stats().plaintextReceived).toBeGreaterThan(0);
  });

  test('appear in neither the state file nor an error', async ({ onTestFinished }) => {
    const dir = await mkdtemp(join(tmpdir(), 'nori-swim-'));
    onTestFinished(() => rm(dir, { recursive: true }));
    const stateFile = join(dir, 'state');
    const a = await start('a', { keys: [one], stateFile });
    a.setKeys([two, one]);
    await a.close();
    expect(Object.keys(JSON.parse(await readFile(stateFile, 'utf8')))).toEqual(['format', 'id', 'boot', 'incarnation']);
    await expect(start('b', { keys: 'a secret' as never })).rejects.toThrow(/not a value of type string\.$/);
  });

  test('are rejected if invalid', async () => {
    const [plain, sealed] = [await start('plain'), await start('sealed', { keys: [key()] })];
    expect(() => plain.rotateKey('install', key())).toThrow(expect.objectContaining({ code: 'SWIM_NOT_ENCRYPTED' }));
    expect(() => sealed.rotateKey('use', key())).toThrow(expect.objectContaining({ code: 'SWIM_UNKNOWN_KEY' }));
    expect(() => sealed.rotateKey('install', new Uint8Array(31))).toThrow(
      expect.objectContaining({ code: 'SWIM_BAD_KEY' }),
    );
  });
});

test('clusters with different names stay separate', async () => {
  const blue = await start('a', { cluster: 'blue' });
  const green = await start('b', { cluster: 'green' });
  await expect(green.join([blue.address])).rejects.toMatchObject({ code: 'SWIM_JOIN_FAILED' });
  expect(blue.stats().dropped['other-cluster']).toBe(1);
});

describe('the state file', () => {
  const inDirectory = async (use: (file: string) => Promise<void>) => {
    const dir = await mkdtemp(join(tmpdir(), 'nori-swim-'));
    try {
      await use(join(dir, 'state'));
    } finally {
      await rm(dir, { recursive: true, force: true });
    }
  };

  test('makes each run start above the previous one', async () => {
    await inDirectory(async (stateFile) => {
      const peer = await start('peer');
      let [incarnation, boot] = [0, 0];
      for (let run = 0; run < 3; run++) {
        const node = await start('a', { stateFile });
        await node.join([peer.address]);
        node.setMetadata(text(String(run)));
        const { self } = node.view();
        expect(self.incarnation).toBeGreaterThan(incarnation);
        expect(self.boot).toBeGreaterThan(boot);
        ({ incarnation, boot } = self);
        await node.close();
      }
      expect(JSON.parse(await readFile(stateFile, 'utf8'))).toMatchObject({ format: 1, id: 'a', boot });
    });
  });

  test.each([
    '',
    '{}',
    '{"format":2,"id":"a","boot":1,"incarnation":1}',
    '{"format":1,"id":"a","boot":-1,"incarnation":1}',
    '{"format":1,"id":"z","boot":1,"incarnation":1}',
  ])('with %s in it is rejected by name', async (content) => {
    await inDirectory(async (stateFile) => {
      await writeFile(stateFile, content);
      const failed = Swim.start({ id: 'a', bind: '127.0.0.1:0', stateFile });
      await expect(failed).rejects.toMatchObject({
        code: 'SWIM_CORRUPT_STATE',
        message: expect.stringContaining(stateFile),
      });
    });
  });

  test('is reported as damaged if it is too large to read', async () => {
    await inDirectory(async (stateFile) => {
      await writeFile(stateFile, '');
      await truncate(stateFile, 2 ** 33);
      await expect(Swim.start({ id: 'a', bind: '127.0.0.1:0', stateFile })).rejects.toThrow('is damaged');
    });
  });

  test('is reported by name if it cannot be written', async () => {
    const stateFile = join(tmpdir(), 'no-such-directory-of-nori-swim', 'state');
    await expect(Swim.start({ id: 'a', bind: '127.0.0.1:0', stateFile })).rejects.toMatchObject({
      code: 'SWIM_STATE_FAILED',
    });
  });
});

describe('events', () => {
  test('that overflow the buffer are counted as lost', async () => {
    const a = await start('a', { protocol: { messagesMax: 10 } });
    const stream = a.events();
    const codec = new PacketCodec('');
    const udp = createSocket('udp4');
    const port = Number(a.address.split(':')[1]);
    const say = (message: Parameters<PacketCodec['encode']>[0][number]) =>
      udp.send(codec.encode([message]), port, '127.0.0.1');
    const alive = {
      type: 'alive',
      id: 'b',
      address: DEAD,
      boot: 1,
      zone: '',
      versionMin: 1,
      versionMax: 1,
    } as const;
    let incarnation = 0;
    while (a.stats().packetsReceived < 6_000) {
      for (let i = 0; i < 50; i++) say({ ...alive, incarnation: ++incarnation, metadata: text(String(incarnation)) });
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    udp.close();
    const first = await stream.next();
    expect(first.value).toMatchObject({ type: 'lost', events: expect.any(Number) });
    expect((await stream.next()).value.type).toBe('update');
  });

  test('end when the reader returns or the node closes', async () => {
    const a = await start('a');
    const stream = a.events();
    const waiting = stream.next();
    await a.close();
    expect(await waiting).toEqual({ value: undefined, done: true });
    expect(await stream.next()).toEqual({ value: undefined, done: true });
    expect(await a.events().next()).toEqual({ value: undefined, done: true });
    const b = await start('b');
    const early = b.events();
    await early.return?.();
    expect(await early.next()).toEqual({ value: undefined, done: true });
  });
});

test('a closed node rejects all calls, releases its port, and can be closed again', async () => {
  const a = await start('a');
  const b = await start('b', { protocol: { streamTimeoutMs: 60_000 } });
  const silent = createServer(() => {});
  await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve));
  const { port } = silent.address() as { port: number };
  const joining = b.join([`127.0.0.1:${port}`]).catch((error: unknown) => error);
  await new Promise((resolve) => setTimeout(resolve, 20));
  await Promise.all([b.close(), b.close()]);
  expect(await joining).toMatchObject({ code: 'SWIM_CLOSED' });
  silent.close();
  await expect(b.join([a.address])).rejects.toMatchObject({ code: 'SWIM_CLOSED' });
  await expect(b.leave()).rejects.toMatchObject({ code: 'SWIM_CLOSED' });
  expect(() => b.broadcast(new Uint8Array(1))).toThrow(expect.objectContaining({ code: 'SWIM_CLOSED' }));
  expect(() => b.setMetadata(new Uint8Array(1))).toThrow(expect.objectContaining({ code: 'SWIM_CLOSED' }));
  await start('c', { bind: b.address });
});

test('a node in plaintext sends nothing to a member that advertises an address beyond loopback', async () => {
  const send = vi.spyOn(Socket.prototype, 'send');
  onTestFinished(() => send.mockRestore());
  const port = await freePort();
  // A spelling of 127.0.0.1 that the node does not take for loopback.
  const host = '::ffff:7f00:1';
  const strict = await start('strict', { protocol: FAST, insecure: false });
  await (await start('other', { bind: `127.0.0.1:${port}`, advertise: `[${host}]:${port}` })).join([strict.address]);
  await until(() => strict.stats().dropped['send-failed'] > 0);
  expect(send.mock.calls.filter((args) => args.includes(host))).toEqual([]);
});
