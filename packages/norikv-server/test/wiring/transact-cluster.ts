// Real nodes in virtual time, with the SDK's `transact` loop. Its requests go to the leaders, like the Node.js SDK's.
import { Rng } from 'nori-testkit';
import { ClientScope } from '../../../norikv-client/src/common/client-scope.js';
import { NoriError } from '../../../norikv-client/src/common/errors.js';
import { unpooledRows } from '../../../norikv-client/src/common/rows.js';
import { runTransact } from '../../../norikv-client/src/common/transact.js';
import { txnConverter } from '../../../norikv-client/src/common/txn-request.js';
import { homeKeyOf } from '../../src/core/forwarding/forwarded-txn.js';
import { scanQuery, utf8 } from '../core/fixture.js';
import { putOf, requestOf, txnOf } from '../core/txns.js';
import { VirtualCluster } from './virtual-cluster.js';

const TIMEOUT_MS = 10_000;
/** Between a client and any node, in each direction. */
const CLIENT_DELAY_MS = 0.25;

/** `released` sends no hints about its runs. `rest` also opens each view with an empty request. */
export type ClientKind = 'current' | 'released' | 'rest';

export class TransactCluster extends VirtualCluster {
  /** The round trip between two nodes. */
  roundTripMs: (from: string, to: string) => number = () => 0.5;
  /** The runs of all functions. */
  runs = 0;
  readonly rng = new Rng(7);

  static async start(size: number, groups: number, leaderPlacement = 'spread'): Promise<TransactCluster> {
    const sizes = { memtableBytes: 2 ** 24, logSegmentBytes: 2 ** 22 };
    const cluster = new TransactCluster(size, groups, { leaderPlacement, ...sizes });
    const { wires, clock } = cluster;
    const send = wires.send.bind(wires);
    wires.quality = { delayMaxMs: 0 };
    wires.send = (from, to, lane, arrive, bytes) =>
      send(from, to, lane, () => clock.setTimer(cluster.roundTripMs(from, to) / 2, arrive), bytes);
    await cluster.bootstrap();
    await cluster.settle(cluster.client()((tx) => tx.count()));
    await clock.advanceAsync(1_000);
    return cluster;
  }

  sleep = (ms: number): Promise<void> => new Promise((resolve) => this.clock.setTimer(ms, resolve));
  groupOf = (key: Uint8Array) => this.nodes.n1.parts.router.groupOf(key);

  leaderOf(key: string | Uint8Array): string {
    const group = this.groupOf(typeof key === 'string' ? utf8(key) : key);
    const running = Object.keys(this.nodes).filter((id) => this.nodes[id].isRunning);
    return running.find((id) => this.nodes[id].parts.opened.store.leads(group)) ?? running[0];
  }

  /** The first name whose key the node leads. */
  keyOn(id: string, nameOf = (i: number) => `key:${i}`): string {
    return Array.from({ length: 500 }, (_, i) => nameOf(i)).find((key) => this.leaderOf(key) === id)!;
  }

  /** A plain write. */
  write(key: string, value = '0'): Promise<unknown> {
    return this.send(txnOf({ writes: [putOf(key, value)] }));
  }

  send(txn, timeoutMs = TIMEOUT_MS): Promise<unknown> {
    const key = txn.checks.length + txn.writes.length > 0 ? homeKeyOf(txn, this.groupOf) : txn.reads[0];
    const request = () => requestOf({}, { txn, deadlineMs: this.clock.monotonic() + timeoutMs });
    return this.#request(key ?? txn.scanPrefix, (node) => node.txn(request()));
  }

  /** Returns the `transact` of a new client. */
  client(kind: ClientKind = 'current', consistency = 'linearizable') {
    const { clock } = this;
    const after = (ms, callback) => {
      const timer = clock.setTimer(ms, callback);
      return () => timer.cancel();
    };
    const time = { now: () => clock.monotonic(), wallNow: () => clock.now(), after, random: () => this.rng.next() };
    const scope = new ClientScope(time, TIMEOUT_MS, () => {});
    const send = async (given, { timeoutMs }) => {
      const unchanged = given.unchanged?.length > 0 ? given.unchanged : undefined;
      const txn = {
        ...given,
        unchanged,
        consistency,
        ...(kind === 'current' ? {} : { run: undefined, contended: undefined }),
      };
      if (kind !== 'rest' || txn.openView === undefined) return this.send(txn, timeoutMs);
      const { view } = await this.send({ ...txnOf({}), openView: 'transaction' }, timeoutMs);
      return { ...(await this.send({ ...txnOf({}), reads: txn.reads, view }, timeoutMs)), view };
    };
    const scanSource = (range, timeoutMs) => ({
      page: (token, limit) => {
        const { maxStalenessMs: _, ...keys } = range;
        const query = scanQuery({ ...keys, consistency, token, limit, deadlineMs: clock.monotonic() + timeoutMs });
        return this.#request(range.prefix.length > 0 ? range.prefix : range.start, (node) => node.scan(query));
      },
    });
    const rows = unpooledRows;
    const host = { scope, rows, convert: txnConverter(rows), send, scanSource };
    return async (work, options = {}) => {
      const counted = (tx) => {
        this.runs++;
        return work(tx);
      };
      return (await runTransact(host, counted, options)).result;
    };
  }

  /** Lets callers repeat a call for some time. Returns the durations of the successes, sorted, and the failures. */
  async repeat(callers: number, forMs: number, call: (caller: number) => Promise<unknown>) {
    const untilMs = this.clock.monotonic() + forMs;
    const [tookMs, failures]: [number[], string[]] = [[], []];
    const loop = async (_, caller: number): Promise<void> => {
      for (let sinceMs = this.clock.monotonic(); sinceMs < untilMs; sinceMs = this.clock.monotonic()) {
        await call(caller).then(
          () => tookMs.push(this.clock.monotonic() - sinceMs),
          (error) => failures.push(error.message),
        );
      }
    };
    await Promise.all(Array.from({ length: callers }, loop));
    return { tookMs: tookMs.sort((a, b) => a - b), failures };
  }

  async timed(call: () => Promise<unknown>): Promise<number> {
    const sinceMs = this.clock.monotonic();
    return this.settle(call().then(() => this.clock.monotonic() - sinceMs));
  }

  async #request(key: Uint8Array | undefined, call): Promise<unknown> {
    await this.sleep(CLIENT_DELAY_MS);
    try {
      return await call(this.nodes[this.leaderOf(key ?? Uint8Array.of(0))].forwarder);
    } catch (error) {
      throw new NoriError(error.code, error.message);
    } finally {
      await this.sleep(CLIENT_DELAY_MS);
    }
  }
}
