// Every node serves every key: over REST, to third-party gRPC clients, and to norikv-client when it cannot reach the
// advertised addresses, as behind published ports, NAT or a load balancer.

import { spawn, spawnSync } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import {
  create,
  type DescMessage,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from '@bufbuild/protobuf';
import * as grpc from '@grpc/grpc-js';
import { FaultProxy } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { Kv } from 'norikv-protocol';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { lacking } from '../../../../test/support/prerequisites.js';
import type { NodeProcess } from '../node-process.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster, SPREAD } from './server-cluster.js';

const KEYS = 60;
const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

let cluster: ServerCluster;
let nodes: NodeProcess[] = [];
/** The advertised RPC addresses: a load balancer for all nodes, a link that is cut, and one that never responds. */
let advertised: FaultProxy[] = [];
/** The load balancer's backends, used in rotation. */
let targets: string[] = [];
let launch: (number: number) => Promise<NodeProcess>;

beforeAll(async () => {
  const balance = (): string => {
    targets.push(targets.shift()!);
    [advertised[0]!.target] = targets;
    return '';
  };
  advertised = [await FaultProxy.open({ senderOf: balance }), await FaultProxy.open(), await FaultProxy.open()];
  advertised[1]!.link().mode = 'cut';
  advertised[2]!.link().mode = 'held';
  cluster = await ServerCluster.create({
    nodes: 3,
    plain: true,
    newPorts: true,
    args: [...NO_BALLAST, ...MANY_GROUPS, ...SPREAD],
  });
  launch = (number) => cluster.startNode(number, { args: ['--rpc-advertise', advertised[number - 1]!.address] });
  nodes = await Promise.all([1, 2, 3].map(launch));
}, 120_000);
afterAll(async () => {
  await cluster?.close();
  await Promise.all(advertised.map((proxy) => proxy.close()));
});

/** Round robin, as behind a load balancer. */
const nodeFor = (turn: number): NodeProcess => nodes[turn % nodes.length]!;

const forwardedCount = async (): Promise<number> => {
  const pages = await Promise.all(nodes.map(async ({ http }) => (await fetch(`${http}/metrics`)).text()));
  return pages.reduce((sum, page) => sum + Number(/^norikv_passed_on_total (\d+)$/m.exec(page)?.[1] ?? 0), 0);
};

test('every node serves every key over REST', async () => {
  const statuses = await Promise.all(
    Array.from({ length: KEYS }, async (_, i) => {
      const put = await fetch(`${nodeFor(i).http}/kv/rest-${i}`, { method: 'PUT', body: `value ${i}` });
      const got = await fetch(`${nodeFor(i + 1).http}/kv/rest-${i}`);
      return [put.status, await got.text()];
    }),
  );
  expect(statuses).toEqual(Array.from({ length: KEYS }, (_, i) => [200, `value ${i}`]));
  expect(await forwardedCount()).toBeGreaterThan(KEYS / 2);
});

test('every node serves every key, and scans of one shard, over gRPC', async () => {
  const clients = nodes.map(({ rpc }) => new grpc.Client(rpc, grpc.credentials.createInsecure()));
  const call = <I extends DescMessage, O extends DescMessage>(
    client: grpc.Client,
    { name, input, output }: { readonly name: string; readonly input: I; readonly output: O },
    request: MessageInitShape<I>,
  ): Promise<MessageShape<O>> =>
    new Promise((resolve, reject) => {
      client.makeUnaryRequest(
        `/norikv.v1.Kv/${name}`,
        (message: Uint8Array) => Buffer.from(message),
        (response) => fromBinary(output, response),
        toBinary(input, create(input, request)),
        new grpc.Metadata(),
        { deadline: Date.now() + 30_000 },
        (error, response) => (error === null ? resolve(response!) : reject(error)),
      );
    });
  try {
    const values = await Promise.all(
      Array.from({ length: KEYS }, async (_, i) => {
        const key = utf8(`{tag ${i}}`);
        await call(clients[i % 3]!, Kv.method.put, { key, value: utf8(String(i)), ttlMs: 3_600_000n });
        const found = await call(clients[(i + 1) % 3]!, Kv.method.get, { key });
        const page = await call(clients[(i + 2) % 3]!, Kv.method.scan, { prefix: key, withExpiry: i % 2 === 0 });
        return [
          new TextDecoder().decode(found.value),
          page.entries.map(({ expiresAtMs = 0n }) => expiresAtMs > Date.now()),
        ];
      }),
    );
    expect(values).toEqual(Array.from({ length: KEYS }, (_, i) => [String(i), [i % 2 === 0]]));
  } finally {
    for (const client of clients) client.close();
  }
});

/** Sequential calls. */
const CALLS = 18;
/** The first Python that has gRPC. Debian's python3-grpcio installs for /usr/bin/python3 only. */
const python = ['python3', '/usr/bin/python3'].find((name) => spawnSync(name, ['-c', 'import grpc']).status === 0);

/** The service config from gRPC's documentation. */
const ROUND_ROBIN = {
  loadBalancingConfig: [{ round_robin: {} }],
  methodConfig: [
    {
      name: [{ service: 'norikv.v1.Kv' }],
      retryPolicy: {
        maxAttempts: 5,
        initialBackoff: '0.1s',
        maxBackoff: '1s',
        backoffMultiplier: 2,
        retryableStatusCodes: ['UNAVAILABLE'],
      },
    },
  ],
};

test.skipIf(lacking(python !== undefined, 'install Python with grpcio (Debian: python3-grpcio)'))(
  'Python with a list of nodes, round robin and retries loses no call, also while a node is killed',
  async () => {
    const script = fileURLToPath(new URL('./call_kv.py', import.meta.url));
    const list = `ipv4:${nodes.map(({ rpc }) => rpc).join(',')}`;
    const child = spawn(python!, [script, list, JSON.stringify(ROUND_ROBIN)], { stdio: ['pipe', 'pipe', 'inherit'] });
    const responses = createInterface(child.stdout)[Symbol.asyncIterator]();
    const call = async <I extends DescMessage, O extends DescMessage>(
      { name, input, output }: { readonly name: string; readonly input: I; readonly output: O },
      request: MessageInitShape<I>,
    ): Promise<MessageShape<O>> => {
      child.stdin.write(`${name} ${Buffer.from(toBinary(input, create(input, request))).toString('hex')}\n`);
      const response = String((await responses.next()).value);
      if (!/^[0-9a-f]*$/.test(response)) throw new Error(`${name}: ${response}`);
      return fromBinary(output, Buffer.from(response, 'hex'));
    };
    try {
      const clientId = crypto.getRandomValues(new Uint8Array(16));
      const values: string[] = [];
      for (let i = 0; i < CALLS; i++) {
        if (i === CALLS / 2) await nodes[2]!.kill();
        const key = utf8(`python-${i}`);
        const sequence = BigInt(i + 1);
        await call(Kv.method.put, { key, value: utf8(String(i)), identity: { clientId, sequence, floor: sequence } });
        values.push(new TextDecoder().decode((await call(Kv.method.get, { key })).value));
      }
      expect(values).toEqual(Array.from({ length: CALLS }, (_, i) => String(i)));
    } finally {
      child.kill();
    }
    nodes[2] = await launch(3);
  },
);

test('norikv-client works with unreachable advertised addresses, also while a node is killed', async () => {
  targets = nodes.map(({ rpc }) => rpc);
  const client = await NoriClient.connect({ endpoints: advertised[0]!.address, timeoutMs: 30_000 });
  try {
    const write = (round: string) =>
      Promise.all(Array.from({ length: KEYS }, (_, i) => client.put(`own-${i}`, `${round} ${i}`)));
    const values = (round: string) => Array.from({ length: KEYS }, (_, i) => `${round} ${i}`);
    const read = () => Promise.all(Array.from({ length: KEYS }, (_, i) => client.getString(`own-${i}`)));
    await write('first');
    expect(await read()).toEqual(values('first'));

    const [, killed] = nodes;
    const running = write('second');
    await killed!.kill();
    targets = targets.filter((address) => address !== killed!.rpc);
    await running;
    await write('third');
    expect(await read()).toEqual(values('third'));
  } finally {
    await client.close();
  }
});
