// A virtual cluster with the operations of snapshots, on text keys.
import { text, utf8 } from '../core/fixture.js';
import { putOf, requestOf, transact, txnOf, valuesOf } from '../core/txns.js';
import { VirtualCluster } from './virtual-cluster.js';

export const GROUPS = [1, 2, 3];

export class SnapshotCluster extends VirtualCluster {
  running: string[] = [];
  /** With which snapshots are opened. */
  consistency: 'lease' | undefined;

  static async launch(leaderPlacement, size = 3, config = {}, groups = GROUPS) {
    const cluster = new SnapshotCluster(size, groups.length, { leaderPlacement, ...config });
    await cluster.bootstrap();
    cluster.running = Object.keys(cluster.nodes);
    // No group has been used yet.
    await cluster.end(await cluster.open());
    const leaders = () => new Set(groups.map(cluster.leaderOf));
    const wanted = leaderPlacement === 'spread' ? Math.min(size, 3) : 1;
    await cluster.until(() => leaders().size === wanted && !leaders().has(undefined));
    await cluster.pass(500);
    return cluster;
  }

  pass = (ms) => this.clock.advanceAsync(ms);
  storeOf = (id) => this.nodes[id].parts.opened.store;
  memberOf = (id) => this.nodes[id].parts.snapshots.member;
  leaderOf = (group) => this.running.find((id) => this.storeOf(id).leads(group));
  othersOf = (id) => this.running.filter((other) => other !== id);
  gauge = (id, name) => this.nodes[id].registry.snapshot().find((each) => each.name.endsWith(name)).series[0].value;
  openCounts = () => this.running.map((id) => this.gauge(id, 'kv_snapshots_open'));

  /** A prefix with a whole hash tag. */
  tagIn = (group) => `{${this.keyIn(group, 't')}}`;

  /** From now on, a round trip between any two nodes, or to one of them, takes this long. */
  setRoundTrip(ms, only?: string) {
    const send = this.wires.send.bind(this.wires);
    this.wires.quality = { delayMaxMs: 0 };
    this.wires.send = (...message) => {
      if (only !== undefined && !message.slice(0, 2).includes(only)) send(...message);
      else this.clock.setTimer(ms / 2, () => send(...message));
    };
  }

  /** The virtual time that a call takes. */
  async time(call) {
    const startMs = this.clock.monotonic();
    return (await this.settle(call().then(() => this.clock.monotonic()))) - startMs;
  }

  /** Repeats a call until `stop`. `endsMs` has the times of its successes. */
  repeat(call, pauseMs = 0) {
    const endsMs: number[] = [];
    let isStopped = false;
    const loop = async () => {
      while (!isStopped) {
        await call().then(
          () => endsMs.push(this.clock.monotonic()),
          () => {},
        );
        await new Promise((resolve) => this.clock.setTimer(pauseMs, resolve));
      }
    };
    void loop();
    const longestGapMs = () =>
      Math.max(...[...endsMs.slice(1), this.clock.monotonic()].map((ms, at) => ms - endsMs[at]));
    const stop = () => {
      isStopped = true;
    };
    return { endsMs, longestGapMs, stop };
  }

  keyIn(group, prefix = 'k') {
    for (let i = 0; ; i++) if (this.nodes.n1.parts.router.groupOf(utf8(prefix + i)) === group) return prefix + i;
  }

  writing = (writes, via = this.running[0]) => transact(this.nodes[via].forwarder, { writes });
  write = (writes, via?) => this.settle(Promise.all(writes.map((write) => this.writing([write], via))));
  set = (keys, value, via?) =>
    this.write(
      keys.map((key) => putOf(key, value)),
      via,
    );

  call = (fields, via = this.running[0], user?) =>
    this.nodes[via].forwarder.txn(requestOf({}, { txn: { ...txnOf({}), ...fields }, user }));
  opening = async (via?, user?) =>
    (await this.call({ openView: 'snapshot', consistency: this.consistency }, via, user)).view;

  /** The first page of a scan that has a snapshot of its own, by default as REST reads it. Returns the view. */
  async list(via?, user?, mayBeAbandoned = true) {
    const { view } = await this.settle(this.call({ openView: 'snapshot', implicit: true }, via, user));
    await this.settle(this.page({ view, user, limit: 1, mayBeAbandoned }, via));
    return view;
  }

  openingOf = async (prefix, via?, user?) =>
    (await this.call({ openView: 'snapshot', snapshotPrefix: utf8(prefix), consistency: this.consistency }, via, user))
      .view;
  openOf = (prefix, via?, user?) => this.settle(this.openingOf(prefix, via, user));
  openAndClose = async (via?) => this.call({ view: await this.opening(via), closeView: true }, via);
  open = (via?, user?) => this.settle(this.opening(via, user));
  get = async (view, keys, via?, user?) =>
    valuesOf(await this.settle(this.call({ view, reads: keys.map(utf8) }, via, user)));

  async end(view, via?, user?) {
    await this.settle(this.call({ view, closeView: true }, via, user));
    await this.pass(20);
  }

  page(options, via = this.running[0]) {
    const range = { prefix: utf8(''), reverse: false, startExclusive: false, endInclusive: false };
    const rest = { limit: 0, token: utf8(''), consistency: 'linearizable', maxStalenessMs: 0 };
    return this.nodes[via].forwarder.scan({ ...range, ...rest, deadlineMs: Number.POSITIVE_INFINITY, ...options });
  }

  /** Without a view, those of an ordinary scan. */
  async pages(view, options = {}, via = this.running[0]) {
    const pages = [];
    do {
      const token = pages.at(-1)?.nextToken ?? utf8('');
      pages.push(await this.settle(this.page({ ...options, view, token }, via)));
    } while (pages.at(-1).nextToken.length > 0);
    return pages;
  }

  async scan(view, options?, via?) {
    const entries = (await this.pages(view, options, via)).flatMap((page) => page.entries);
    return entries.map(({ key, value }) => `${text(key)}=${text(value)}`);
  }
}
