// The peer transport and gossip as the node wires them: what they let in, and what they log and count.
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { systemClock } from 'nori-io';
import { RecordingMeter } from 'nori-observe';
import { PacketCodec } from 'nori-swim';
import { eventually } from 'nori-testkit';
import { afterEach, describe, expect, test } from 'vitest';
import { SwimMembership } from '../../src/adapters/membership/swim-membership.js';
import { type CertificateRequest, createCa, DAY_MS, issueCertificate } from '../../src/adapters/pki/certificates.js';
import type { TlsMode } from '../../src/config/node-config.js';
import type { CredentialSet, Credentials } from '../../src/ports/credentials.js';
import { silentLogger } from '../../src/ports/logger.js';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import type { ClusterOptions } from '../../src/wiring/cluster-context.js';
import { gossipSecurity, makeTransport } from '../../src/wiring/peer-links.js';
import { systemHost } from '../../src/wiring/system-host.js';

const LOOPBACK = { host: '127.0.0.1', port: 0 };
const [CA, OTHER_CA] = [await createCa(), await createCa()];
const [KEY, OTHER_KEY] = [randomBytes(32), randomBytes(32)];

const closing: { close(): unknown }[] = [];
afterEach(() => Promise.all(closing.splice(0).map((each) => each.close())));

const WAIT = { timeoutMs: 20_000 };

/** Unlike a directory, it also hands out credentials that are wrong. */
class SettableCredentials implements Credentials {
  readonly expiresMs = Infinity;
  readonly listeners = new Set<(current: CredentialSet, previous: CredentialSet) => void>();

  constructor(public current: CredentialSet) {}

  onChange(listener: (current: CredentialSet, previous: CredentialSet) => void): () => void {
    this.listeners.add(listener);
    return () => this.listeners.delete(listener);
  }

  async requirePeers(): Promise<void> {}

  change(parts: Partial<CredentialSet>): void {
    const previous = this.current;
    this.current = { ...previous, ...parts };
    for (const listener of this.listeners) listener(this.current, previous);
  }
}

const certify = async (nodeId: string, request: Partial<CertificateRequest> = {}, ca = CA) => ({
  ...(await issueCertificate(ca, { nodeId, hosts: [], ...request })),
  ca: CA.cert,
});

const nodeOf = async (nodeId: string, tls: TlsMode, parts: Partial<CredentialSet> = {}) => {
  const set = { tls: await certify(nodeId), gossipKeys: [KEY], rootTokenHashes: [], ...parts };
  const [credentials, meter] = [new SettableCredentials(set), new RecordingMeter()];
  const [warnings, log]: [string[], unknown[]] = [[], []];
  const logger = {
    ...silentLogger,
    info: (fields: unknown, message: string) => log.push(fields, message),
    warn: (_fields: unknown, message: string) => warnings.push(message),
  };
  const config = { nodeId, peerAddr: LOOPBACK, tls, certsDir: 'certs' };
  const options = { host: systemHost, config, clock: systemClock, random: () => 0, meter, logger, credentials };
  return { nodeId, options: options as unknown as ClusterOptions, credentials, meter, warnings, log };
};
type Node = Awaited<ReturnType<typeof nodeOf>>;

describe('peer connections', () => {
  const link = async (...nodes: Node[]) => {
    const hooks = { accepts: () => true, handler: async () => Uint8Array.of(7), onEvent: () => {} };
    const transports = nodes.map(({ options }) => makeTransport(options, 'cluster', 'log', hooks));
    closing.push(...transports);
    for (const transport of transports) await transport.start({ onFrame: () => {}, onUnreachable: () => {} });
    const addresses = new Map(transports.map(({ nodeId, address }) => [nodeId, address]));
    for (const transport of transports) transport.setPeers(addresses);
    return transports;
  };
  const connections = ({ meter }: Node): (number | undefined)[] =>
    ['plaintext', 'tls'].map((transport) => meter.value('peer_connections', { transport }));

  test('are counted by transport during a migration', async () => {
    const [a, b] = [await nodeOf('a', 'allow'), await nodeOf('b', 'prefer')];
    const [first] = await link(a, b);
    await eventually(() => expect([a, b].flatMap(connections)).toEqual([2, 2, 2, 2]), WAIT);
    expect([...a.warnings, ...b.warnings]).toEqual([]);
    await first!.close();
    await eventually(() => expect(connections(b)).toEqual([0, 0]), WAIT);
    expect(a.credentials.listeners.size).toBe(0);
  });

  const past = { notBeforeMs: Date.now() - 2 * DAY_MS, notAfterMs: Date.now() - DAY_MS };
  test.each([
    ['untrusted', () => certify('a', {}, OTHER_CA), /does not trust .* ca\.crt/, /not from a CA .* ca\.crt/],
    ['expired', () => certify('a', past), /this node's certificate has expired.* Renew/, /peer's certificate has exp/],
    ['misnamed', () => certify('A'), /^This node's certificate does not name/, /^A peer's certificate does not name/],
    ['misnamed', () => certify('a', { withoutSans: true }), /norikv cert node/, /norikv cert node/],
  ])(
    'log a certificate that is %s once on both sides, and recover with a new one',
    async (result, wrong, own, other) => {
      const [a, b] = [await nodeOf('a', 'require', { tls: await wrong() }), await nodeOf('b', 'require')];
      const [first] = await link(a, b);
      await eventually(() => expect(a.meter.value('peer_tls_failures_total', { result })).toBeGreaterThan(8), WAIT);
      expect(a.warnings).toEqual([expect.stringMatching(own)]);
      expect(b.warnings).toEqual([expect.stringMatching(other)]);
      a.credentials.change({ tls: await certify('a') });
      await eventually(() => expect(connections(a)).toEqual([0, 4]), WAIT);
      expect(await first!.call('b', PEER_METHOD.report, Uint8Array.of(1), 20_000)).toEqual(Uint8Array.of(7));
    },
  );

  test('between off and require log both mismatches on both sides', async () => {
    const [a, b] = [await nodeOf('a', 'off'), await nodeOf('b', 'require')];
    await link(a, b);
    await eventually(() => expect([a.warnings.length, b.warnings.length]).toEqual([2, 2]), WAIT);
    expect(a.warnings.sort()).toEqual([expect.stringMatching(/--tls off/), expect.stringMatching(/--certs-dir/)]);
    expect(b.warnings.sort()).toEqual([expect.stringMatching(/--tls off/), expect.stringMatching(/--tls require/)]);
  });

  test('are not opened in plaintext if the credentials are missing', async () => {
    const { options, ...node } = await nodeOf('a', 'require');
    await expect(link({ ...node, options: { ...options, credentials: undefined } })).rejects.toThrow('no credentials');
  });
});

describe('gossip', () => {
  const gossip = async ({ nodeId, options }: Node): Promise<SwimMembership> => {
    const { meter, logger } = options;
    const parts = { nodeId, bind: LOOPBACK, descriptor: new Uint8Array(0), meter, logger };
    const membership = await SwimMembership.start({ ...parts, ...gossipSecurity(options) });
    closing.push(membership);
    return membership;
  };

  test.each([
    ['allow', true],
    ['prefer', false],
  ] as const)('with tls=%s shows the node ID on the wire: %s', async (mode, isShown) => {
    let seen = '';
    // Like an overloaded node, it closes the connection.
    const seed = createServer((socket) =>
      socket.once('data', (bytes) => {
        seen += bytes.toString('latin1');
        socket.end();
      }),
    );
    closing.push(seed);
    await once(seed.listen(0, '127.0.0.1'), 'listening');
    const node = await nodeOf('a-secret-name', mode);
    await (await gossip(node)).join([`127.0.0.1:${(seed.address() as AddressInfo).port}`]);
    expect([seen.length > 40, seen.includes('a-secret-name')]).toEqual([true, isShown]);
    expect(node.warnings).toEqual(isShown ? [] : [expect.stringMatching(/stopping or overloaded/)]);
  });

  test('logs a wrong key once on both sides, and joins when the keys are corrected', async () => {
    const [a, b] = [await nodeOf('a', 'require', { gossipKeys: [OTHER_KEY] }), await nodeOf('b', 'require')];
    const [joiner, seed] = [await gossip(a), await gossip(b)];
    for (let i = 0; i < 2; i++) expect(await joiner.join([seed.address])).toBe(false);
    for (const { warnings } of [a, b]) expect(warnings).toEqual([expect.stringMatching(/not in this node's gossip/)]);
    a.credentials.change({ gossipKeys: [KEY] });
    expect(await joiner.join([seed.address])).toBe(true);
    expect(a.log).toEqual([{ keyIds: [expect.stringMatching(/^[0-9a-f]{8}$/)] }, expect.stringMatching(/^Installed/)]);
    await joiner.close();
    expect(a.credentials.listeners.size).toBe(0);
  });

  test('tells a node without a key to use --certs-dir', async () => {
    const [a, b] = [await nodeOf('a', 'off'), await nodeOf('b', 'require')];
    const seed = await gossip(b);
    expect(await (await gossip(a)).join([seed.address])).toBe(false);
    expect(a.warnings).toEqual([expect.stringMatching(/has no gossip\.key.*--certs-dir/)]);
    expect(b.warnings).toEqual([expect.stringMatching(/in plaintext.*--tls require/)]);
    expect(seed.peers()).toEqual([]);
  });

  test.each([
    ['prefer', 'swim_plaintext_received_total', {}, ['stranger']],
    ['require', 'swim_dropped_total', { result: 'not-encrypted' }, []],
  ] as const)('with tls=%s counts a plaintext datagram in %s', async (mode, metric, labels, members) => {
    const node = await nodeOf('a', mode);
    const membership = await gossip(node);
    const udp = createSocket('udp4');
    closing.push(udp);
    await once(udp.bind(0, '127.0.0.1'), 'listening');
    const address = `127.0.0.1:${udp.address().port}`;
    const stranger = { id: 'stranger', address, boot: 1, incarnation: 1, zone: '', metadata: new Uint8Array(0) };
    const packet = new PacketCodec('norikv').encode([{ type: 'alive', ...stranger, versionMin: 1, versionMax: 1 }]);
    udp.send(packet, Number(membership.address.split(':')[1]), '127.0.0.1');
    await eventually(() => expect(node.meter.value(metric, labels)).toBe(1), WAIT);
    expect(membership.peers().map(({ nodeId }) => nodeId)).toEqual(members);
  });
});
