import { MemoryNodeNetwork, type PeerTransport } from 'nori-raft';
import { TcpTransport } from 'nori-raft/tcp-transport';
import { describe, expect, onTestFinished, test, vi } from 'vitest';
import type { GroupDriver } from '../../../src/multi/group-driver.js';
import { decodeFrame } from '../../../src/multi/wire/frame-decoder.js';
import { encodeConfirmationRequest, encodeConfirmationResponse } from '../../../src/multi/wire/frame-encoder.js';
import { FRAME_KIND } from '../../../src/multi/wire/frame-format.js';
import { bytes, MultiCluster, outcomeOf, type TestNode } from '../cluster.js';
import { GuardedCluster, UNGUARDED } from '../identity/guarded-cluster.js';

const { confirmationRequest: REQUEST, confirmationResponse: RESPONSE, messages: MESSAGES } = FRAME_KIND;

interface Sent {
  readonly from: number;
  readonly to: number;
  readonly lane: string;
  readonly kind: number;
  readonly frame: Uint8Array;
  /** Passes the frame to the network, once for each call. */
  deliver(): void;
}

/** A cluster whose frames can be watched, delayed and withheld. Node 1 leads all groups. */
class Tapped {
  sent: Sent[] = [];
  /** A frame's extra delay; Infinity withholds it. */
  delayMs: (sent: Sent) => number = () => 0;

  constructor(readonly c: MultiCluster) {}

  static async start({ size = 3, groups = 1 } = {}): Promise<Tapped> {
    const c = await MultiCluster.start({ size, groups });
    onTestFinished(() => c.close());
    for (const node of c.nodes) for (const group of node.multi.groups) (group as GroupDriver).prefer(1);
    await c.until(() => [...c.node(1).multi.groups].every(({ role }) => role === 'leader'));
    await c.run(1000);
    for (const node of c.nodes) for (const group of node.multi.groups) (group as GroupDriver).prefer(0);
    const t = new Tapped(c);
    for (const node of c.nodes) t.tap(node);
    return t;
  }

  tap({ multi, number: from }: TestNode): void {
    const { transport } = multi.options;
    const { send } = transport;
    transport.send = (to, lane, frame) => {
      const deliver = () => void send(to, lane, frame);
      const sent = { from, to: Number(to.slice(1)), lane, kind: frame[1], frame, deliver };
      this.sent.push(sent);
      const delayMs = this.delayMs(sent);
      if (delayMs === 0) deliver();
      else if (delayMs < Infinity) this.c.clock.setTimer(delayMs, deliver);
      return true;
    };
  }

  get leader(): GroupDriver {
    return this.c.node(1).group(0) as GroupDriver;
  }

  withhold(isWithheld: (sent: Sent) => boolean): void {
    this.delayMs = (sent) => (isWithheld(sent) ? Infinity : 0);
  }

  ofKind(kind: number): Sent[] {
    return this.sent.filter((sent) => sent.kind === kind);
  }

  /** Makes node 2 the leader, which commits an entry. Node 1 gets no further message, and so does not notice. */
  async depose(isWithheld = (_: Sent) => false): Promise<void> {
    this.withhold((sent) => (sent.to === 1 && sent.kind === MESSAGES) || isWithheld(sent));
    this.leader.transferLeader(2);
    await this.c.until(() => this.c.node(2).group(0).role === 'leader');
    await this.c.settled(this.c.node(2).group(0).propose(bytes('new')));
    expect(this.leader.role).toBe('leader');
  }

  /** Whether a read completes within a few heartbeat intervals. */
  async reads(group = this.leader): Promise<boolean> {
    const read = outcomeOf(group.read());
    await this.c.run(400);
    return read.value !== undefined;
  }

  /** How long each of some successive reads takes. */
  async latenciesMs(count: number): Promise<number[]> {
    const { clock } = this.c;
    const latenciesMs: number[] = [];
    const readAll = async () => {
      while (latenciesMs.length < count) {
        const startMs = clock.monotonic();
        await this.leader.read();
        latenciesMs.push(clock.monotonic() - startMs);
      }
    };
    await this.c.settled(readAll());
    return latenciesMs;
  }

  /** Counts the reads that node 1 leaves to a heartbeat round from now on. */
  spyOnRounds() {
    return vi.spyOn(this.leader.quiescence.peek, 'readIndex');
  }
}

describe('a read is not confirmed (rule 31)', () => {
  test('by replicas in a later term', async () => {
    const t = await Tapped.start();
    await t.depose();
    expect(await t.reads()).toBe(false);
    expect(t.ofKind(RESPONSE)).not.toEqual([]);
  });

  test('by a request that was sent before it arrived', async () => {
    const t = await Tapped.start();
    t.withhold(({ to }) => to === 1);
    const earlier = outcomeOf(t.leader.read());
    await t.c.run(1);
    const responses = t.ofKind(RESPONSE);
    await t.depose(({ to }) => to === 1);
    const later = outcomeOf(t.leader.read());
    await t.c.run(1);
    for (const { deliver } of responses) deliver();
    await t.c.run(1);
    expect([earlier.settled, later.settled]).toEqual([true, false]);
  });

  test('by a response to an earlier process', async () => {
    const t = await Tapped.start();
    const { c } = t;
    expect(await t.reads()).toBe(true);
    const responses = t.ofKind(RESPONSE);
    await c.node(1).kill();
    await c.settled(c.node(1).open());
    await c.settled(c.node(1).create(0));
    await c.run(5000);
    c.leader(0)!.group(0).transferLeader(1);
    await c.run(500);
    await t.depose(({ to }) => to === 1);
    const read = outcomeOf(t.leader.read());
    await c.run(1);
    for (const { deliver } of responses) deliver();
    await c.run(1);
    expect(read.settled).toBe(false);
  });

  test('at a leader that has not committed an entry of its term', async () => {
    const t = await Tapped.start();
    const { c } = t;
    // The followers have the entry, but never learn that it is committed.
    const isolate = () => t.withhold(({ from, lane }) => from === 1 || lane === 'bulk');
    await c.settled(t.leader.propose(bytes('a')).then(isolate));
    const successor = () => [2, 3].map((n) => c.node(n).group(0) as GroupDriver).find(({ role }) => role === 'leader');
    await c.until(() => successor() !== undefined);
    expect(successor()!.commitIndex).toBeLessThan(t.leader.commitIndex);
    expect(await t.reads(successor())).toBe(false);
  });

  test('before its index is applied', async () => {
    const t = await Tapped.start();
    let open!: () => void;
    t.c.node(1).machine(0).gate = new Promise((resolve) => (open = resolve));
    outcomeOf(t.leader.propose(bytes('a')));
    await t.c.run(5);
    const read = outcomeOf(t.leader.read());
    await t.c.run(5);
    expect(read.settled).toBe(false);
    open();
    await t.c.run(1);
    expect(read.value).toBe(t.leader.commitIndex);
  });

  test('by a minority, even if its response is duplicated', async () => {
    const t = await Tapped.start({ size: 5 });
    t.withhold(({ from }) => from > 2);
    const read = outcomeOf(t.leader.read());
    await t.c.run(1);
    t.ofKind(RESPONSE)
      .find(({ from }) => from === 2)!
      .deliver();
    await t.c.run(400);
    expect(read.settled).toBe(false);
  });

  test('by a learner that was a voter', async () => {
    const t = await Tapped.start();
    expect(await t.reads()).toBe(true);
    await t.c.settled(t.leader.changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id: 3 }] }));
    t.withhold(({ from }) => from === 2);
    expect(await t.reads()).toBe(false);
  });

  test('by one half of a joint configuration', async () => {
    const t = await Tapped.start({ size: 5 });
    const steps = [3, 4, 5].map((id) => ({ type: 'remove', id }) as const);
    await t.c.settled(t.leader.changeConfig({ transition: 'joint-explicit', steps }));
    expect(await t.reads()).toBe(true);
    t.withhold(({ from }) => from > 2);
    expect(await t.reads()).toBe(false);
  });

  test("by another replica on the voter's node", async () => {
    const t = await Tapped.start();
    const node = t.c.node(2);
    await t.c.settled(node.multi.removeGroup(0));
    node.forget(0);
    await t.c.settled(node.create(0, { replicaId: 4, bootstrap: false }));
    t.leader.setPeer(4, 'n2');
    await t.c.settled(t.leader.changeConfig({ transition: 'auto', steps: [{ type: 'add-learner', id: 4 }] }));
    await t.c.until(() => node.group(0).term === t.leader.term);
    t.withhold(({ from }) => from === 3);
    expect(await t.reads()).toBe(false);
  });

  test('by a failed replica', async () => {
    const t = await Tapped.start();
    (t.c.node(2).group(0) as GroupDriver).fail(new Error('Its log is an older copy.'));
    t.withhold(({ from }) => from === 3);
    expect(await t.reads()).toBe(false);
  });

  test.each([
    ['by a follower whose disk is full', 2],
    ['at a leader whose disk is full', 1],
  ])('%s', async (_, n) => {
    const t = await Tapped.start();
    // The leader must not succeed in handing over.
    t.withhold(({ from, lane }) => from === 3 || (n === 1 && lane === 'bulk'));
    onTestFinished(t.c.node(n).fillDisk());
    outcomeOf(t.leader.propose(bytes('a')));
    await t.c.run(5);
    expect(t.leader.role).toBe('leader');
    expect(await t.reads()).toBe(false);
  });

  test('at a replica that has stopped leading meanwhile, which asks its successor', async () => {
    const t = await Tapped.start();
    t.withhold(({ kind }) => kind === RESPONSE);
    const read = outcomeOf(t.leader.read());
    await t.c.run(1);
    t.leader.transferLeader(2);
    await t.c.until(() => t.leader.leader === 2);
    const { index } = await t.c.settled(t.c.node(2).group(0).propose(bytes('new')));
    for (const { deliver } of t.ofKind(RESPONSE)) deliver();
    await t.c.run(5);
    expect(read.value).toBe(index);
  });

  /** Node 1 leads, and node 2 has returned with an empty disk. */
  async function withWipedNode(): Promise<GuardedCluster> {
    const c = await GuardedCluster.formed([1, 2, 3], { preferredLeader: 1 });
    c.wipe(2);
    await c.start([2]);
    await c.run(300);
    expect(c.hosts[1].group.role).toBe('leader');
    return c;
  }

  const onConfirmations = (transport: PeerTransport, onResponse: (id: number, isConfirmed: boolean) => void) =>
    vi.spyOn(transport, 'send').mockImplementation((_to, _lane, frame) => {
      if (frame[1] === RESPONSE) decodeFrame(frame, { confirmationResponse: onResponse } as never);
      return true;
    });

  test('by a node that has lost its log, whatever it responds', async () => {
    const c = await withWipedNode();
    c.kill(3);
    const { transport } = c.hosts[2];
    const send = transport.send.bind(transport);
    const ids: number[] = [];
    onConfirmations(transport, (id) => {
      ids.push(id);
      send('n1', 'control', encodeConfirmationResponse(id, true), true);
    });
    const read = outcomeOf(c.hosts[1].group.read());
    await c.run(400);
    expect([ids.length, read.value]).toEqual([1, undefined]);
  });

  test('for a node that has lost its log', async () => {
    const c = await withWipedNode();
    const responses = new Map<number, boolean>();
    onConfirmations(c.hosts[3].transport, (id, isConfirmed) => responses.set(id, isConfirmed));
    for (const from of [1, 2]) {
      const query = { groupId: 1, from, to: 3, term: c.hosts[3].group.term };
      c.hosts[from].transport.send('n3', 'control', encodeConfirmationRequest(from, [query]));
    }
    await c.run(50);
    expect(Object.fromEntries(responses)).toEqual({ 1: true, 2: false });
  });
});

describe('read confirmations', () => {
  test('take one request for all groups, and wake none', async () => {
    const t = await Tapped.start({ groups: 6 });
    await t.latenciesMs(1);
    const groups = t.c.nodes.flatMap(({ multi }) => [...multi.groups] as GroupDriver[]);
    t.sent = [];
    const reads = [...t.c.node(1).multi.groups].flatMap((group) => [outcomeOf(group.read()), outcomeOf(group.read())]);
    await t.c.run(0.25);
    expect(reads.filter(({ value }) => value === undefined)).toEqual([]);
    expect(t.sent.map(({ kind }) => kind)).toEqual([REQUEST, RESPONSE]);
    expect(groups.filter(({ quiescence }) => !quiescence.isQuiesced)).toEqual([]);
  });

  test.each([3, 5])('go to the fastest quorum of %i voters, also after a follower has slowed down', async (size) => {
    const t = await Tapped.start({ size });
    const rounds = t.spyOnRounds();
    for (const slow of [2, 3]) {
      t.delayMs = ({ from }) => (from === slow ? 30 : 0);
      expect(Math.max(...(await t.latenciesMs(3)))).toBeLessThan(4);
      for (let i = 0; i < 4; i++) await t.reads();
      await t.latenciesMs(1);
      t.sent = [];
      expect(Math.max(...(await t.latenciesMs(20)))).toBeLessThan(0.3);
      expect(t.ofKind(REQUEST).length).toBe(20 * (size >> 1));
    }
    expect(rounds).not.toHaveBeenCalled();
  });

  test.each([
    [3, 0],
    [5, 0],
    [3, 100],
    [5, 300],
  ])('of %i voters %i ms away are delayed once by a frozen follower, for a few round trips', async (size, awayMs) => {
    const t = await Tapped.start({ size });
    const roundTripMs = awayMs + 0.2;
    let frozen = 0;
    t.delayMs = ({ from }) => (from === frozen ? Infinity : from === 1 ? 0 : awayMs);
    await t.latenciesMs(3);
    const rounds = t.spyOnRounds();
    // The first read goes to all voters, so the second one goes to the fastest.
    await t.c.run(100);
    outcomeOf(t.leader.read());
    await t.c.run(1);
    outcomeOf(t.leader.read());
    await t.c.run(1);
    frozen = t.ofKind(REQUEST).at(-1)!.to;
    const [first, ...others] = await t.latenciesMs(5);
    expect(first).toBeGreaterThan(2 * roundTripMs);
    expect(first).toBeLessThan(3 * roundTripMs + 4);
    expect(Math.max(...others)).toBeLessThan(roundTripMs + 0.01);
    expect(rounds).not.toHaveBeenCalled();
  });

  test('hedge as early as before after one long stall of the followers', async () => {
    const t = await Tapped.start();
    await t.latenciesMs(3);
    await t.c.run(100);
    t.delayMs = ({ from }) => (from === 1 ? 0 : 80);
    await t.latenciesMs(1);
    t.withhold(() => false);
    await t.latenciesMs(1);
    const asked = t.ofKind(REQUEST).at(-1)!.to;
    t.withhold(({ from }) => from === asked);
    expect((await t.latenciesMs(1))[0]).toBeLessThan(4);
  });

  test('leave the reads to a heartbeat round if their frames are lost, also while further reads arrive', async () => {
    const t = await Tapped.start();
    t.withhold(({ kind }) => kind === REQUEST);
    const first = outcomeOf(t.leader.read());
    for (let i = 0; i < 110; i++) {
      outcomeOf(t.leader.read());
      await t.c.run(1);
    }
    expect(first.value).toBe(t.leader.commitIndex);
  });

  test('leave the reads to a heartbeat round at once after a refusal that concerns another group', async () => {
    const t = await Tapped.start({ groups: 2 });
    for (const n of [2, 3]) await t.c.settled(t.c.node(n).multi.removeGroup(1));
    const reads = [0, 1].map((id) => outcomeOf(t.c.node(1).group(id).read()));
    await t.c.run(1);
    expect(reads.map(({ settled }) => settled)).toEqual([true, false]);
  });

  test('let timers run during a loop of reads over a transport that delivers in microtasks', async () => {
    const c = await MultiCluster.start({ groups: 0 });
    onTestFinished(() => c.close());
    const network = new MemoryNodeNetwork();
    for (const node of c.nodes) {
      await c.settled(node.multi.close());
      await c.settled(node.open({ transport: network.transport(node.id) }));
    }
    await c.settled(Promise.all(c.nodes.map((node) => node.create(0, { preferredLeader: 1 }))));
    await c.run(1000);
    let count = 0;
    const loop = async () => {
      for (; count < 1000; count++) await c.node(1).group(0).read();
    };
    const done = loop();
    await new Promise(setImmediate);
    expect(count).toBeLessThan(1000);
    await c.settled(done);
  });

  test('are sent only to the voters whose transport has stated a revision', async () => {
    const c = await GuardedCluster.formed([1, 2, 3], { ...UNGUARDED, preferredLeader: 1 });
    const send = vi.spyOn(c.hosts[1].transport, 'send');
    const requestsOfRead = async () => {
      await c.run(3000);
      send.mockClear();
      expect(await c.read(1)).toBe('a');
      return send.mock.calls.filter(([, , frame]) => frame[1] === REQUEST).map(([to]) => to);
    };
    expect(await requestsOfRead()).toEqual(['n2', 'n3']);
    c.kill(3);
    expect(await requestsOfRead()).toEqual(['n2']);
    const { start } = TcpTransport.prototype;
    const silent = vi.spyOn(TcpTransport.prototype, 'start').mockImplementation(function (
      this: TcpTransport,
      receiver,
    ) {
      return start.call(this, { ...receiver, frameRevision: undefined, onPeerRevision: undefined });
    });
    await c.start([3], UNGUARDED);
    silent.mockRestore();
    expect(await requestsOfRead()).toEqual(['n2']);
    c.kill(3);
    await c.start([3], UNGUARDED);
    expect(await requestsOfRead()).toEqual(['n2', 'n3']);
  });
});
