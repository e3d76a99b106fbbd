import { once } from 'node:events';
import { connect as connectTls } from 'node:tls';
import { beforeAll, describe, expect, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import { encodeHello, encodeReply } from '../../src/tcp/handshake-codec.js';
import { parsePeerAddress } from '../../src/tcp/peer-address.js';
import type { PeerEvent, PeerTlsOptions } from '../../src/tcp-transport.js';
import { hasOpenssl, makeCertificates } from '../helpers/certificates.js';
import { BareServer, BareSocket, introduce, TestNode, tcpHandles } from '../helpers/tcp-nodes.js';

/** Certificates that a host name check accepts for the node `n1.db`, or that name an ID with an unusual form. */
const ODD_NAMES = {
  'n1.db': 'basicConstraints=CA:FALSE',
  upper: 'subjectAltName=DNS:N1.db',
  wildcard: 'subjectAltName=DNS:*.db.test',
  comma: 'subjectAltName=@names\n[names]\nDNS.1=x, DNS:n1.db, y',
  address: 'subjectAltName=IP:10.0.0.1',
  numeric: 'subjectAltName=DNS:other,DNS:10.0.0.1',
  server: 'subjectAltName=DNS:server\nextendedKeyUsage=serverAuth',
};
type Name = 'a' | 'b' | 'c' | keyof typeof ODD_NAMES;

/** A complete handshake of `a` with `b`, and one frame. */
const GREETING = Buffer.concat([
  encodeHello({ lane: 'control', clusterId: 'test', from: 'a', to: 'b', incarnation: '' }),
  encodeReply({ verdict: 'accepted', clusterId: 'test', nodeId: 'a', incarnation: '', detail: '' }),
  Uint8Array.of(1, 0, 0, 0, 7),
]);

const meet = async (...nodes: TestNode[]): Promise<void> => {
  for (const node of nodes) await node.start();
  introduce(...nodes);
};

/** Starts nodes, and expects both lanes to connect in both directions without a failed attempt. */
const connect = async (...nodes: TestNode[]): Promise<void> => {
  await meet(...nodes);
  const expectConnected = async ({ events }: TestNode): Promise<void> => {
    const failures = (): PeerEvent[] => events.items.filter(({ type }) => type !== 'connected');
    await events.until(() => failures().length > 0 || events.items.length >= 4 * (nodes.length - 1));
    expect(failures()).toEqual([]);
  };
  await Promise.all(nodes.map(expectConnected));
};

/** Checks the first outcome. A wait for the expected event would hang on any other. */
const expectOutcome = async (node: TestNode, direction: 'in' | 'out', expected: Partial<PeerEvent>): Promise<void> =>
  expect(await node.outcome(direction), `${node.transport.nodeId}, ${direction}`).toMatchObject(expected);

describe.skipIf(lacking(hasOpenssl(), 'install openssl'))('with TLS (needs openssl)', () => {
  let certificates: ReturnType<typeof makeCertificates<Name>>;
  let others: ReturnType<typeof makeCertificates<'a' | 'b'>>;

  // Vitest runs the body of a skipped suite, but not its hooks.
  beforeAll(() => {
    certificates = makeCertificates<Name>(['a', 'b', 'c', ...(Object.keys(ODD_NAMES) as Name[])], ODD_NAMES);
    others = makeCertificates(['a', 'b']);
  });

  test('nodes whose certificates name them talk to each other', async () => {
    const before = await tcpHandles();
    const a = new TestNode('a', { tls: certificates.a });
    const b = new TestNode('b', { tls: certificates.b });
    await connect(a, b);
    const large = new Uint8Array(3_000_000).fill(7);
    a.transport.send('b', 'bulk', large);
    b.transport.send('a', 'control', Uint8Array.of(1));
    const { frame } = await b.frames.find(() => true);
    expect(Buffer.from(frame).equals(large)).toBe(true);
    expect((await a.frames.find(() => true)).frame).toEqual(Uint8Array.of(1));
    await a.transport.close();
    await b.transport.close();
    expect(await tcpHandles()).toBe(before);
    expect(a.clock.timers.size + b.clock.timers.size).toBe(0);
  });

  test('an intermediate CA is trusted without its root, and its sibling is not', async () => {
    const isCa = 'basicConstraints=critical,CA:TRUE';
    const { ours, sibling } = makeCertificates(['ours', 'sibling'], { ours: isCa, sibling: isCa });
    const own = makeCertificates(['a', 'b'], {}, ours);
    await connect(new TestNode('a', { tls: own.a }), new TestNode('b', { tls: own.b }));
    const { cert, key } = makeCertificates(['b'], {}, sibling).b;
    const a = new TestNode('a', { tls: own.a });
    await meet(a, new TestNode('b', { tls: { ca: ours.cert, cert: cert + sibling.cert + sibling.ca, key } }));
    for (const direction of ['in', 'out'] as const) await expectOutcome(a, direction, { tlsProblem: 'untrusted' });
  });

  test('a node that comes back is found again', async () => {
    const a = new TestNode('a', { tls: certificates.a });
    const b = new TestNode('b', { tls: certificates.b });
    await connect(a, b);
    const { address } = b;
    const from = a.events.items.length;
    await b.transport.close();
    const again = await new TestNode('b', { tls: certificates.b, listen: address }).start();
    introduce(a, again);
    // Dials fail until the node is back.
    const verdict = await a.events.find(
      (event) => (event.type === 'connected' || event.type === 'refused') && event.direction === 'out',
      from,
    );
    expect(verdict).toMatchObject({ type: 'connected', peer: 'b', encrypted: true });
    await a.connectedTo('b', from);
  });

  test("a node with another node's certificate is refused in both directions", async () => {
    const a = new TestNode('a', { tls: certificates.a });
    const wrong = new TestNode('b', { tls: { ...certificates.c, checkNodeName: false } });
    await a.start();
    await wrong.start();
    introduce(a, wrong);
    await expectOutcome(a, 'in', { type: 'refused', by: 'us', peer: 'b', reason: 'certificate' });
    await expectOutcome(wrong, 'out', { type: 'refused', by: 'peer', reason: 'certificate' });
    await expectOutcome(a, 'out', { type: 'dial-failed', peer: 'b', detail: expect.stringContaining('altnames') });
  });

  test('any certificate of the authority serves when names are not checked', async () => {
    const tls = { ...certificates.c, checkNodeName: false };
    await connect(new TestNode('a', { tls }), new TestNode('b', { tls }));
  });

  test('a node with a certificate of another authority is refused', async () => {
    const b = new TestNode('b', { tls: certificates.b });
    const stranger = new TestNode('a', { tls: { ...others.a, ca: certificates.a.ca } });
    await b.start();
    await stranger.start();
    introduce(stranger, b);
    await expectOutcome(b, 'in', { type: 'refused', reason: 'tls', by: 'us', peer: undefined });
    expect(b.transport.counters.connects).toBe(0);
    await expectOutcome(b, 'out', { type: 'dial-failed', peer: 'a' });
  });

  test('a client without a certificate is refused', async () => {
    const b = await new TestNode('b', { tls: certificates.b }).start();
    const socket = connectTls({
      ...parsePeerAddress(b.address),
      ca: certificates.b.ca,
      checkServerIdentity: () => undefined,
    });
    const bare = new BareSocket(socket);
    await expectOutcome(b, 'in', { type: 'refused', reason: 'tls', tlsProblem: 'untrusted' });
    await bare.closed;
  });

  test('a client without TLS is refused', async () => {
    const b = await new TestNode('b', { tls: certificates.b }).start();
    const bare = await BareSocket.dial(b.address);
    bare.socket.write('NORIPEER');
    await expectOutcome(b, 'in', { type: 'refused', reason: 'tls', tlsProblem: 'plaintext' });
    await bare.closed;
  });

  test('close does not wait for unfinished TLS handshakes', async () => {
    const b = await new TestNode('b', { tls: certificates.b }).start();
    const bare = await BareSocket.dial(b.address);
    bare.socket.write(Uint8Array.of(0x16));
    await b.transport.close();
    await bare.closed;
    expect(b.clock.timers.size).toBe(0);
  });

  test.each([
    ['sends nothing', []],
    ['stops in the TLS handshake', [0x16, 3, 1]],
  ])('a client that %s is disconnected', async (_, bytes) => {
    const b = await new TestNode('b', { tls: certificates.b, connectTimeoutMs: 50 }).start();
    const bare = await BareSocket.dial(b.address);
    bare.socket.write(Uint8Array.from(bytes));
    await bare.closed;
    expect((await b.event('refused')).detail).toMatch(/timed out|timeout/);
  });

  test('unfinished TLS handshakes count toward the limit', async () => {
    const b = await new TestNode('b', { tls: certificates.b, connectTimeoutMs: 60_000 }).start();
    for (let i = 0; i <= 256; i++) (await BareSocket.dial(b.address)).socket.write(Uint8Array.of(0x16));
    await expectOutcome(b, 'in', { type: 'refused', reason: 'busy' });
  });

  describe('a greeting and a frame', () => {
    const victim = async (mode: PeerTlsOptions['mode'] = 'require'): Promise<TestNode> => {
      const b = await new TestNode('b', { tls: { ...certificates.b, mode } }).start();
      b.transport.setPeers(new Map([['a', (await BareServer.listen()).address]]));
      return b;
    };
    const dial = (b: TestNode, options: object): BareSocket => {
      const trust = { ca: certificates.b.ca, checkServerIdentity: () => undefined };
      const bare = new BareSocket(connectTls({ ...parsePeerAddress(b.address), ...options, ...trust }));
      bare.socket.write(GREETING);
      return bare;
    };
    const expectUnharmed = async (b: TestNode, bare: BareSocket, from = 0): Promise<void> => {
      expect(await b.outcome('in', from)).toMatchObject({ type: 'refused', by: 'us', reason: 'tls' });
      await bare.closed;
      expect(await bare.answer()).toMatchObject({ verdict: 'certificate', clusterId: '', incarnation: '' });
      expect(b.transport.counters).toMatchObject({ connects: 0, framesReceived: 0 });
    };

    test('arrive with the right certificate', async () => {
      const b = await victim();
      dial(b, certificates.a);
      await expectOutcome(b, 'in', { type: 'connected', peer: 'a', encrypted: true });
      expect(await b.frames.find(() => true)).toEqual({ from: 'a', lane: 'control', frame: Uint8Array.of(7) });
    });

    test('arrive in plaintext only before the mode is require', async () => {
      const [lenient, strict] = [await victim('prefer'), await victim()];
      (await BareSocket.dial(lenient.address)).socket.write(GREETING);
      await expectOutcome(lenient, 'in', { type: 'connected', peer: 'a' });
      expect((await lenient.frames.find(() => true)).frame).toEqual(Uint8Array.of(7));
      const bare = await BareSocket.dial(strict.address);
      bare.socket.write(GREETING);
      await expectUnharmed(strict, bare);
    });

    test('do not arrive with a foreign certificate', async () => {
      const b = await victim();
      await expectUnharmed(b, dial(b, others.a));
    });

    test('do not arrive without a certificate, even in a resumed session', async () => {
      const b = await victim();
      const first = dial(b, {});
      const [session] = await once(first.socket, 'session');
      await expectUnharmed(b, first);
      await expectUnharmed(b, dial(b, { session }), b.events.items.length);
    });
  });

  describe('both sides report', () => {
    test('plaintext against require', async () => {
      const [a, b] = [new TestNode('a'), new TestNode('b', { tls: certificates.b })];
      await meet(a, b);
      await expectOutcome(a, 'out', { type: 'refused', by: 'peer', peer: 'b', tlsProblem: 'plaintext' });
      expect(await a.outcome('out')).toMatchObject({ detail: 'TLS is required' });
      await expectOutcome(b, 'in', { type: 'refused', by: 'us', tlsProblem: 'plaintext' });
    });

    test('TLS against a node without it', async () => {
      const [a, b] = [new TestNode('a', { tls: { ...certificates.a, mode: 'prefer' } }), new TestNode('b')];
      await meet(a, b);
      await expectOutcome(a, 'out', { type: 'dial-failed', peer: 'b', tlsProblem: 'no-tls' });
      await expectOutcome(b, 'in', { type: 'refused', by: 'us', tlsProblem: 'no-tls' });
    });

    test('a foreign CA, in both directions', async () => {
      const a = new TestNode('a', { tls: { ...others.a, ca: certificates.a.ca } });
      const b = new TestNode('b', { tls: certificates.b });
      await meet(a, b);
      await expectOutcome(a, 'out', { type: 'refused', by: 'peer', peer: 'b', tlsProblem: 'untrusted' });
      await expectOutcome(a, 'in', { type: 'refused', by: 'peer', peer: 'b', tlsProblem: 'untrusted' });
      await expectOutcome(b, 'in', { type: 'refused', by: 'us', tlsProblem: 'untrusted' });
      await expectOutcome(b, 'out', { type: 'dial-failed', peer: 'a', tlsProblem: 'untrusted' });
    });

    test('a certificate that is not valid for clients', async () => {
      const [a, b] = [new TestNode('server', { tls: certificates.server }), new TestNode('b', { tls: certificates.b })];
      await meet(a, b);
      const detail = expect.stringContaining('INVALID_PURPOSE');
      await expectOutcome(a, 'out', { type: 'refused', by: 'peer', tlsProblem: 'invalid', detail });
      await expectOutcome(b, 'in', { type: 'refused', by: 'us', tlsProblem: 'invalid' });
    });
  });

  test('a listener that hangs up in the TLS handshake is reported', async () => {
    const server = await BareServer.listen();
    const a = await new TestNode('a', { tls: certificates.a }).start();
    a.transport.setPeers(new Map([['b', server.address]]));
    const bare = await server.accepted.find(() => true);
    await bare.received.find(() => true);
    bare.socket.destroy();
    await expectOutcome(a, 'out', { type: 'dial-failed', tlsProblem: 'closed' });
  });

  describe('names', () => {
    const pair = (nodeId: string, name: Name, checkNodeName: true | 'exact'): [TestNode, TestNode] => [
      new TestNode(nodeId, { tls: certificates[name] }),
      new TestNode('b', { tls: { ...certificates.b, checkNodeName } }),
    ];
    const LOOSE = [
      ['n1.db', 'n1.db'],
      ['n1.db', 'upper'],
      ['n1.db.test', 'wildcard'],
      ['10.0.0.1', 'address'],
    ] as const;

    test.each(LOOSE)('by default, %s may use the certificate %s', async (nodeId, name) => {
      await connect(...pair(nodeId, name, true));
    });

    test.each([...LOOSE, ['n1.db', 'comma'] as const])('exact: %s may not use the certificate %s', async (id, name) => {
      const [a, b] = pair(id, name, 'exact');
      await meet(a, b);
      await expectOutcome(a, 'out', { type: 'refused', by: 'peer', tlsProblem: 'misnamed' });
      await expectOutcome(a, 'in', { type: 'refused', by: 'peer', tlsProblem: 'misnamed' });
      const detail = expect.stringContaining(`DNS:${id} is needed`);
      await expectOutcome(b, 'out', { type: 'dial-failed', tlsProblem: 'misnamed', detail });
      expect(b.transport.counters.connects).toBe(0);
    });

    test('nameOf lets nodes share a certificate, but not take that of another', async () => {
      const checking = () => new TestNode('b', { tls: { ...certificates.b, nameOf: (id) => id.split('~')[0] } });
      await connect(new TestNode('a~1', { tls: certificates.a }), checking());
      const impostor = new TestNode('c~1', { tls: certificates.a });
      await meet(impostor, checking());
      await expectOutcome(impostor, 'out', { type: 'refused', by: 'peer', tlsProblem: 'misnamed' });
    });

    test('exact: an ID that looks like an IP address is a DNS name', async () => {
      await connect(...pair('10.0.0.1', 'numeric', 'exact'));
    });
  });

  test.each([
    ['off', 'allow', undefined, undefined],
    ['allow', 'prefer', undefined, true],
    ['prefer', 'require', true, true],
  ] as const)('the modes %s and %s work together', async (first, second, sendsTls, receivesTls) => {
    const a = new TestNode('a', first === 'off' ? {} : { tls: { ...certificates.a, mode: first } });
    const b = new TestNode('b', { tls: { ...certificates.b, mode: second } });
    await connect(a, b);
    a.transport.send('b', 'control', Uint8Array.of(1));
    b.transport.send('a', 'bulk', Uint8Array.of(2));
    await Promise.all([a.frames.find(() => true), b.frames.find(() => true)]);
    expect((await b.event('connected', { direction: 'in' })).encrypted).toBe(sendsTls);
    expect((await a.event('connected', { direction: 'in' })).encrypted).toBe(receivesTls);
  });

  describe('setCertificates', () => {
    /** The renewal waits for each connection as long as the test runs. */
    const PATIENT = { retryDelayMaxMs: 60_000 };

    test('applies a new certificate to new connections, and keeps the open ones', async () => {
      const a = new TestNode('a', { tls: { ...certificates.c, checkNodeName: false } });
      const lenient = new TestNode('c', { tls: { ...certificates.c, checkNodeName: false } });
      await connect(a, lenient);
      const b = await new TestNode('b', { tls: certificates.b }).start();
      const from = a.events.items.length;
      introduce(a, b, lenient);
      expect(await a.outcome('out', from)).toMatchObject({ type: 'refused', peer: 'b', tlsProblem: 'misnamed' });
      a.transport.setCertificates(certificates.a);
      await a.connectedTo('b');
      await a.connectedFrom('b');
      expect(a.transport.counters.disconnects).toBe(0);
    });

    test('replaces all connections one at a time when the CAs change', async () => {
      const [a, ...peers] = (['a', 'b', 'c'] as const).map(
        (id) => new TestNode(id, { tls: certificates[id], ...PATIENT }),
      );
      await connect(a!, ...peers);
      const from = a!.events.items.length;
      a!.transport.setCertificates({ ...certificates.a, ca: certificates.a.ca + others.a.ca });
      await a!.events.until(() => a!.events.items.length >= from + 16);
      const events = a!.events.items.slice(from);
      expect(events.map(({ type }) => type)).toEqual(new Array(8).fill(['disconnected', 'connected']).flat());
      const names = events.map((event) =>
        'direction' in event && 'lane' in event ? event.peer + event.lane + event.direction : '',
      );
      expect(new Set(names).size).toBe(8);
      await a!.transport.close();
      expect(a!.clock.timers.size).toBe(0);
    });

    test('disconnects a peer whose CA was removed, and keeps the others', async () => {
      const ca = certificates.a.ca + others.b.ca;
      const a = new TestNode('a', { tls: { ...certificates.a, ca }, ...PATIENT });
      const b = new TestNode('b', { tls: { ...others.b, ca } });
      const c = new TestNode('c', { tls: { ...certificates.c, ca } });
      await connect(a, b, c);
      const from = a.events.items.length;
      a.transport.setCertificates(certificates.a);
      for (const lane of ['control', 'bulk'] as const) {
        for (const direction of ['in', 'out'] as const) await a.event('disconnected', { peer: 'b', lane, direction });
      }
      await a.connectedTo('c', from);
      await a.connectedFrom('c', from);
      expect(await b.event('refused', { by: 'peer' })).toMatchObject({ peer: 'a', tlsProblem: 'untrusted' });
      expect(a.events.items.slice(from).filter(({ type, peer }) => type === 'connected' && peer === 'b')).toEqual([]);
    });

    test('shows at once that a peer does not trust the CA of a new certificate', async () => {
      const ca = certificates.a.ca + others.a.ca;
      const a = new TestNode('a', { tls: { ...certificates.a, ca } });
      const b = new TestNode('b', { tls: certificates.b });
      await connect(a, b);
      a.transport.setCertificates({ ...others.a, ca });
      expect(await b.event('refused', { by: 'us' })).toMatchObject({ tlsProblem: 'untrusted' });
      for (const lane of ['control', 'bulk'] as const) {
        for (const direction of ['in', 'out'] as const) await a.event('disconnected', { peer: 'b', lane, direction });
      }
    });

    test('disconnects a peer whose handshake began before its CA was removed', async () => {
      const b = await new TestNode('b', { tls: { ...certificates.b, ca: certificates.b.ca + others.a.ca } }).start();
      b.transport.setPeers(new Map([['a', (await BareServer.listen()).address]]));
      const trust = { ca: certificates.b.ca, checkServerIdentity: () => undefined };
      const bare = new BareSocket(connectTls({ ...parsePeerAddress(b.address), ...others.a, ...trust }));
      await once(bare.socket, 'secureConnect');
      b.transport.setCertificates(certificates.b);
      bare.socket.write(GREETING);
      await expectOutcome(b, 'in', { type: 'connected', peer: 'a' });
      expect(await b.event('disconnected')).toMatchObject({ peer: 'a', reason: 'renewed' });
    });

    test('changes nothing if it throws', async () => {
      const a = new TestNode('a', { tls: certificates.a });
      for (const wrong of [{ key: certificates.b.key }, { cert: certificates.a.cert.slice(0, 200) }, { ca: '' }]) {
        expect(() => a.transport.setCertificates({ ...certificates.a, ...wrong })).toThrow(
          expect.objectContaining({ code: 'RAFT_INVALID_OPTION' }),
        );
      }
      await connect(a, new TestNode('b', { tls: certificates.b }));
      expect(() => new TestNode('c').transport.setCertificates(certificates.c)).toThrow('without the option tls');
    });
  });
});
