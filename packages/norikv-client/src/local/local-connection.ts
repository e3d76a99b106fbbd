import type { ClusterView } from 'norikv-protocol';
import { nextTick } from '../clock.js';
import { NoriError } from '../common/errors.js';
import type { ResolvedOptions } from '../options.js';
import type { Carrier, NodeConnection, PipelineOrigin, StreamEvents } from '../transport/carrier.js';
import type { LocalNode } from './local-node.js';

export interface LocalConnectionEvents {
  onView(view: ClusterView): void;
  /** The first cluster map was accepted. */
  onReady(origin: PipelineOrigin): void;
  onEnd(error: Error): void;
}

/** Takes the place of a `Connection` for a node in this process. It ends only with that node. */
export class LocalConnection implements NodeConnection {
  receivedMs: number;
  readonly #node: LocalNode;
  readonly #options: ResolvedOptions;
  #stopWatch: (() => void) | undefined;
  #isClosed = false;

  constructor(node: LocalNode, options: ResolvedOptions, events: LocalConnectionEvents) {
    this.#node = node;
    this.#options = options;
    this.receivedMs = options.clock.monotonic();
    let isReady = false;
    const onView = (view: object): void => {
      events.onView(view as ClusterView);
      if (isReady) return;
      isReady = true;
      events.onReady({ headers: {}, openStream: (_, stream) => this.#openStream(stream) });
    };
    // The owner of a connection expects no event from its constructor.
    nextTick(() => {
      if (this.#isClosed) return;
      // A channel with this code fails its operations at once, instead of waiting for another node.
      this.#stopWatch = node.watchCluster(onView, ({ message }) => events.onEnd(new NoriError('UNAVAILABLE', message)));
    });
  }

  async checkHealth(): Promise<boolean> {
    return this.#node.isReady();
  }

  /** The cluster map has the only node's ID. */
  async fetchNodeId(): Promise<string> {
    return '';
  }

  close(): void {
    this.#isClosed = true;
    this.#stopWatch?.();
  }

  #openStream(events: StreamEvents): Carrier {
    const { clock, renewsLocks = false } = this.#options;
    const pipeline = this.#node.openPipeline((message) => {
      this.receivedMs = clock.monotonic();
      events.onMessage(message);
      events.onProgress();
    }, renewsLocks);
    // The limit on bytes in flight bounds what the node has yet to read. A local node never asks for a half-close.
    return { unsentBytes: 0, write: (message) => pipeline.write(message), end() {}, close: () => pipeline.close() };
  }
}
