import type { Socket } from 'node:net';
import type { Clock } from 'nori-io';
import type { LocalNode } from 'norikv-client';
import { encodeWatchResponse } from 'norikv-protocol';
import { Readiness } from '../adapters/requests/readiness.js';
import { WatchCall, type Watches } from '../adapters/requests/watch-call.js';
import type { ClientPort } from '../adapters/rpc/client-port.js';
import { clusterView } from '../adapters/rpc/cluster-view.js';
import { toNodeError } from '../adapters/rpc/error-details.js';
import { requests } from '../adapters/rpc/unary-codecs.js';
import { RequestMetrics } from '../adapters/telemetry/request-metrics.js';
import { EMBEDDED_ADDRESS } from '../config/address.js';
import type { Access } from '../core/access/access.js';
import type { Caller } from '../core/access/caller.js';
import type { ClientLink } from '../core/admission/account.js';
import { NodeError } from '../domain/node-error.js';
import { createAccess, type ListenerDependencies } from '../wiring/access.js';
import type { NodeListeners } from '../wiring/node-host.js';
import { LocalPipeline } from './local-pipeline.js';
import type { StoreClock } from './store-clock.js';

const ORIGIN = { address: 'embedded', isTls: false };

/** A client in this process has read whatever it was sent, so admission has no reason to disconnect it. */
const LINK: ClientLink = {
  address: ORIGIN.address,
  hasUnread: false,
  isShared: false,
  transferredBytes: 0,
  disconnect() {},
};

/** Takes the place of a node's listeners. It serves the clients in this process, and the connections of the command. */
export class LocalPorts implements NodeListeners, Omit<LocalNode, 'release'> {
  readonly rpcAddress: string = EMBEDDED_ADDRESS;
  readonly httpAddress = '';
  readonly readiness: Readiness;
  readonly timeHolds: LocalNode['timeHolds'];
  readonly #deps: ListenerDependencies;
  readonly #clock: StoreClock;
  readonly #system: Clock;
  readonly #access: Access;
  readonly #caller: Caller;
  readonly #metrics: RequestMetrics;
  readonly #watches: Watches;
  /** Ends each client's connection. */
  readonly #connections = new Set<(error: NodeError) => void>();
  #clientPort: Promise<ClientPort> | undefined;

  constructor(deps: ListenerDependencies, clock: StoreClock, system: Clock) {
    this.#deps = deps;
    this.#clock = clock;
    this.#system = system;
    this.timeHolds = { add: (atMs) => clock.hold(atMs), lagMs: () => clock.lagMs() };
    this.#access = createAccess(deps);
    // The node requires no tokens, so it refuses nobody.
    this.#caller = this.#access.authenticate(undefined, ORIGIN, { name: 'openStore', need: 'keys' }) as Caller;
    this.#metrics = new RequestMetrics(deps.meter, deps.slow);
    this.#watches = { clock: deps.clock, expansion: 1, open: new Map() };
    this.readiness = new Readiness({ status: deps.readiness }, deps.clock);
  }

  /** The IDs of the cluster's nodes. */
  get members(): string[] {
    return this.#deps.node.cluster().nodes.map(({ nodeId }) => nodeId);
  }

  /** @throws StartupError `DATA_DIR_LOST` */
  assertNotLost(): Promise<void> {
    return this.#deps.dataDir.assertNotLost();
  }

  readonly isReady = (): boolean => this.readiness.verdict().ready;

  watchCluster(...[onView, onEnd]: Parameters<LocalNode['watchCluster']>): () => void {
    const { node } = this.#deps;
    const { refusal } = this.#watches;
    if (refusal !== undefined) {
      onEnd(refusal);
      return () => {};
    }
    const report = (): void => onView(clusterView(node.cluster()));
    const unsubscribe = node.onClusterChange(report);
    this.#connections.add(onEnd);
    report();
    return () => {
      unsubscribe();
      this.#connections.delete(onEnd);
    };
  }

  openPipeline(onMessage: (message: Uint8Array) => void, renewsLocks: boolean): LocalPipeline {
    const { admission, clock, logger } = this.#deps;
    const account = admission.open('stream', LINK);
    const context = { node: this.#caller.node, account, clock, metrics: this.#metrics, logger };
    return new LocalPipeline(context, this.#system, renewsLocks ? undefined : this.#clock, onMessage);
  }

  openWatch(request: Uint8Array): ReturnType<LocalNode['openWatch']> {
    const call = new WatchCall(this.#watches, {}, this.#caller, this.#deps.admission.open('watch', LINK));
    let isStarted = false;
    const next = async (): Promise<Uint8Array> => {
      if (!isStarted) call.start(requests.watch(request));
      isStarted = true;
      return encodeWatchResponse(await call.next(), (size) => new Uint8Array(size));
    };
    return { next: () => next().catch((error) => Promise.reject(toNodeError(error))), close: () => call.close() };
  }

  async listen(): Promise<void> {}

  /** Serves a connection of the command. Most programs never get one, so the HTTP servers are loaded only now. */
  adopt(_port: unknown, socket: Socket): void {
    const { admission, clock, meter, logger, config } = this.#deps;
    if (this.#watches.refusal !== undefined) return void socket.destroy();
    const shared = { access: this.#access, metrics: this.#metrics, readiness: this.readiness };
    this.#clientPort ??= import('../adapters/rpc/client-port.js').then(
      ({ ClientPort }) => new ClientPort({ ...shared, admission, clock, meter, logger, address: config.rpcAddr }),
    );
    socket.on('error', () => {});
    this.#clientPort.then(
      (port) => port.adopt(socket),
      (err: unknown) => {
        logger.error({ err }, 'Cannot serve the norikv command');
        socket.destroy();
      },
    );
  }

  /** Fails all present and later calls of the clients. The first reason counts. */
  refuse(reason: string): void {
    // A watch would take `UNAVAILABLE` for an outage, and wait for its end.
    const refusal = (this.#watches.refusal ??= new NodeError('INTERNAL', reason));
    for (const call of this.#watches.open.values()) call.end(refusal);
    for (const end of [...this.#connections]) end(refusal);
  }

  drain(): Promise<void> {
    return this.close();
  }

  async close(): Promise<void> {
    this.readiness.drain();
    this.#access.close();
    // The node reports its failure a moment after it has closed its listeners, and that is the better reason.
    await new Promise<void>((resolve) => this.#system.nextTurn(resolve));
    this.refuse('The store is closed');
    await (await this.#clientPort?.catch(() => undefined))?.close();
  }
}
