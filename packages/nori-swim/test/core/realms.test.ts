// Clusters that share a name and node ids, on an in-memory network in virtual time. A node without a policy behaves
// like a release that cannot tag its datagrams.
import {
  type AdmissionPolicy,
  type CoreAction,
  type CoreInput,
  PacketCodec,
  resolveProtocol,
  SwimCore,
} from 'nori-swim';
import { Rng } from 'nori-testkit';
import { describe, expect, test } from 'vitest';

const codec = new PacketCodec('shared');
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

interface TestNode {
  readonly core: SwimCore;
  readonly isOld: boolean;
  readonly actions: CoreAction[];
  readonly foreign: Set<string>;
}

class Network {
  readonly #nodes = new Map<string, TestNode>();
  readonly #rng = new Rng(7);
  readonly #random = (): number => this.#rng.next();
  readonly #deliveries: (() => void)[] = [];
  readonly #streams: { readonly node: TestNode; readonly exchange: number }[] = [];
  #nowMs = 0;
  #boot = 100;

  start(id: string, host: number, realm: string, policy: Partial<AdmissionPolicy> | 'old' = {}): TestNode {
    const foreign = new Set<string>();
    const onForeign = (other: string): void => void foreign.add(other);
    const admission = policy === 'old' ? undefined : { realmOf: textOf, onForeign, ...policy };
    const address = `10.0.0.${host}:7449`;
    const self = { id, address, boot: ++this.#boot, incarnation: 1, metadata: bytesOf(realm), admission };
    const core = new SwimCore(self, resolveProtocol({}), this.#nowMs, this.#random);
    const node = { core, isOld: policy === 'old', actions: [], foreign };
    this.#nodes.set(address, node);
    return node;
  }

  cluster(realm: string, firstHost: number, policies: readonly (Partial<AdmissionPolicy> | 'old')[]): TestNode[] {
    const nodes = policies.map((policy, i) => this.start(`n${i + 1}`, firstHost + i, realm, policy));
    for (const node of nodes.slice(1)) this.join(node, nodes[0]!);
    this.run(5_000);
    return nodes;
  }

  kill({ core }: TestNode): void {
    this.#nodes.delete(core.address);
  }

  /** Makes the address of `former` lead to `node`, as the outside address of a NAT does. */
  forward(former, node) {
    this.#nodes.set(former.core.address, node);
  }

  join(node: TestNode, seed: TestNode): void {
    this.step(node, { type: 'join', ticket: 1, to: seed.core.address });
    this.run(1_000);
  }

  run(forMs: number): void {
    for (const endMs = this.#nowMs + forMs; this.#nowMs < endMs; this.#nowMs += 10) {
      for (const node of this.#nodes.values())
        if (node.core.nextWakeMs <= this.#nowMs) this.step(node, { type: 'tick' });
      while (this.#deliveries.length > 0) this.#deliveries.shift()!();
    }
  }

  step(node: TestNode, input: CoreInput): void {
    for (const action of node.core.step(input, this.#nowMs, this.#random)) {
      node.actions.push(action);
      this.#deliveries.push(() => this.#deliver(node, action));
    }
  }

  #deliver(sender: TestNode, action: CoreAction): void {
    const from = sender.core.address;
    if (action.type === 'reply') {
      const { node, exchange } = this.#streams[action.stream]!;
      this.step(node, { type: 'reply', exchange, message: codec.decodeReply(codec.encode([action.message])) });
    }
    if (action.type !== 'send' && action.type !== 'request') return;
    const target = this.#nodes.get(action.to);
    if (action.type === 'send') {
      const packet = codec.decodeTaggedPacket(codec.encode(action.messages, action.realm));
      if (target === undefined || (target.isOld && packet.realm !== '')) return;
      this.step(target, { type: 'packet', from, ...packet });
    } else if (target === undefined) {
      this.step(sender, { type: 'no-reply', exchange: action.exchange, reason: 'failed' });
    } else {
      const stream = this.#streams.push({ node: sender, exchange: action.exchange }) - 1;
      this.step(target, {
        type: 'request',
        stream,
        from,
        message: codec.decodeRequest(codec.encode([action.message])),
      });
    }
  }
}

/** The other members as `id realm host state`. */
const viewOf = ({ core }: TestNode): string[] =>
  [...core.entries()]
    .map(({ id, alive, state }) => `${id} ${textOf(alive.metadata)} ${alive.address.split(/[.:]/)[3]} ${state}`)
    .sort();

const eventsOf = ({ actions }: TestNode) => actions.flatMap((action) => (action.type === 'event' ? action.event : []));

describe('two realms', () => {
  test('an inspection joins nobody, and a greeting makes the other realm report the inspector', () => {
    const net = new Network();
    const [polite, silent] = [net.start('n1', 1, 'A', { greets: () => true }), net.start('n2', 2, 'C')];
    const others = [net.start('n3', 3, 'B'), net.start('n4', 4, 'B', 'old'), net.start('n5', 5, '')];
    for (const node of [polite, silent])
      for (const { core } of others) net.step(node, { type: 'inspect', to: core.address });
    net.run(5_000);
    expect([polite, silent, ...others].map(({ foreign }) => [...foreign])).toEqual([['B'], ['B'], ['A'], [], []]);
    expect([polite, silent, ...others].flatMap(viewOf)).toEqual([]);
  });

  test("a node on a dead member's address is not that member, and its cluster is unaffected", () => {
    const net = new Network();
    const [a, b] = [net.cluster('A', 1, [{}, {}, {}]), net.cluster('B', 11, [{}, {}, {}])];
    net.kill(a[2]!);
    net.kill(b[2]!);
    const moved = net.start('n3', 3, 'B');
    net.join(moved, b[0]!);
    net.run(90_000);
    expect(viewOf(a[0]!)).toEqual(['n2 A 2 alive', 'n3 A 3 dead']);
    expect(viewOf(b[0]!)).toEqual(['n2 B 12 alive', 'n3 B 3 alive']);
    expect(viewOf(moved)).toEqual(['n1 B 11 alive', 'n2 B 12 alive']);
    expect([...moved.foreign]).toEqual(['A']);
    expect(eventsOf(moved).filter(({ type }) => type !== 'alive')).toEqual([]);
  });

  test.each([
    ['an old', 'old'],
    ['a new', {}],
  ] as const)('%s foreign node on the address of a dead old member does not keep it alive', (_, policy) => {
    const net = new Network();
    const a = net.cluster('A', 1, [{}, {}, 'old']);
    const b = net.cluster('B', 11, [{}, {}]);
    net.kill(a[2]!);
    net.join(net.start('n3', 3, 'B', policy), b[0]!);
    net.run(90_000);
    expect(viewOf(a[0]!)).toEqual(['n2 A 2 alive', 'n3 A 3 dead']);
    expect(viewOf(b[0]!)).toEqual(['n2 B 12 alive', 'n3 B 3 alive']);
    expect([...a.slice(0, 2), ...b].map(({ core }) => core.phase)).toEqual(new Array(4).fill('running'));
  });

  test.each([
    ['a new node joins a new seed', {}, {}],
    ['a new node joins an old seed', {}, 'old'],
    ['an old node joins a new seed', 'old', {}],
  ] as const)('neither view changes when %s of another realm', (_, joiner, seed) => {
    const net = new Network();
    const [a, b] = [net.cluster('A', 1, [seed, seed]), net.cluster('B', 11, [joiner, joiner])];
    net.join(b[1]!, a[0]!);
    net.run(40_000);
    expect([...a, ...b].map(viewOf)).toEqual([
      ['n2 A 2 alive'],
      ['n1 A 1 alive'],
      ['n2 B 12 alive'],
      ['n1 B 11 alive'],
    ]);
    expect([...a[0]!.foreign, ...b[1]!.foreign].length).toBeGreaterThan(0);
  });

  test('a member without a realm is dropped when it chooses another one', () => {
    const net = new Network();
    const [seed] = net.cluster('A', 1, [{}]);
    const blank = net.start('x', 9, '');
    net.join(blank, seed!);
    expect(viewOf(seed!)).toEqual(['x  9 alive']);
    net.step(blank, { type: 'metadata', metadata: bytesOf('B') });
    net.run(30_000);
    expect(viewOf(blank)).toEqual([]);
    expect(seed!.core.activeCount).toBe(1);
  });
});

test('old and new members of one realm never suspect each other through a rolling upgrade', () => {
  const net = new Network();
  const nodes = net.cluster('A', 1, ['old', 'old', 'old']);
  for (const i of [0, 1, 2]) {
    nodes[i] = net.start(`n${i + 1}`, i + 1, 'A');
    net.join(nodes[i], nodes[(i + 1) % 3]!);
    net.run(40_000);
    expect(nodes.flatMap(viewOf).filter((line) => line.endsWith('alive'))).toHaveLength(6);
    expect(nodes.flatMap(eventsOf).filter(({ type }) => type === 'suspect' || type === 'reachability')).toEqual([]);
  }
});

describe('two processes with one id', () => {
  test('a vetoed run takes over once the known one is dead', () => {
    const net = new Network();
    const veto = { mayReplace: () => false };
    const nodes = net.cluster('A', 1, [veto, veto, veto]);
    net.kill(nodes[2]!);
    net.join(net.start('n3', 9, 'A'), nodes[0]!);
    expect(nodes[0]!.core.entry('n3')!.alive.address).toBe('10.0.0.3:7449');
    net.run(20_000);
    expect(viewOf(nodes[1]!)).toEqual(['n1 A 1 alive', 'n3 A 9 alive']);
  });

  test('the owner of an id returns although a copy holds it, and does not yield', () => {
    const net = new Network();
    const ownsId = ({ address }: { readonly address: string }): boolean => address === '10.0.0.3:7449';
    const policy: Partial<AdmissionPolicy> = { ownsId, mayReplace: (_, candidate) => ownsId(candidate) };
    const nodes = net.cluster('A', 1, [policy, policy]);
    net.join(net.start('n3', 9, 'A'), nodes[0]!);
    const owner = net.start('n3', 3, 'A', { yieldsId: () => false });
    net.join(owner, nodes[0]!);
    net.run(20_000);
    expect(owner.core.phase).toBe('running');
    expect(viewOf(nodes[1]!)).toEqual(['n1 A 1 alive', 'n3 A 3 alive']);
  });
});

describe.each([
  ['a realm', 'A'],
  ['no realm', ''],
])('a node that joins a seed with %s at a new address', (_, realm) => {
  const rejoin = (isForwarded) => {
    const net = new Network();
    const [seed, former] = [net.start('n1', 1, realm), net.start('n2', 2, '')];
    net.join(former, seed);
    const moved = net.start('n2', 3, '');
    if (isForwarded) net.forward(former, moved);
    net.join(moved, seed);
    return { seed, outcomes: moved.actions.filter(({ type }) => type.startsWith('join')) };
  };

  test('is admitted if it responds at its old address itself', () => {
    const { seed, outcomes } = rejoin(true);
    expect(outcomes).toMatchObject([{ type: 'joined' }]);
    expect(viewOf(seed)).toEqual(['n2  3 alive']);
  });

  test('is refused if its former run responds there', () => {
    const { seed, outcomes } = rejoin(false);
    expect(outcomes).toMatchObject([{ type: 'join-failed', reason: { reason: 'id-conflict' } }]);
    expect(viewOf(seed)).toEqual(['n2  2 alive']);
  });
});
