import {
  QUORUM_NOTICES_HEADER,
  ROLE_NOTICES_HEADER,
  UPGRADE_NOTICES_HEADER,
  UPGRADE_OFFER_HEADER,
} from 'norikv-protocol';
import type { ResolvedOptions } from '../options.js';
import type { Carrier, PipelineOrigin, StreamEnd, StreamEvents } from './carrier.js';
import { SocketCarrier, type SocketCarrierEvents } from './socket-carrier.js';

/** How long a channel ignores offers after an upgrade that has delivered no result. */
const REFUSAL_MS = 600_000;

/** The channel, as seen by the carriers of its pipeline. */
export interface CarriersHost {
  readonly options: ResolvedOptions;
  /** The node's address. */
  readonly address: string;
  /** The node should forward operations to the leader instead of returning `NOT_LEADER`. */
  readonly isProxy: boolean;
  /** When the last upgrade began, unless it has delivered a result. */
  failedUpgradeMs: number;
  /** Milliseconds of the client's clock. */
  now(): number;
}

/**
 * The carrier of one pipeline, which may change once. No call waits for the change, and its failure fails none.
 *
 * 1. The pipeline starts on a gRPC stream.
 * 2. If the node makes an offer, {@link upgrade} opens a second connection in the background.
 * 3. When that is open, the pipeline waits until nothing is in flight, and then calls {@link move}. So only one
 *    connection ever counts, for results and for health.
 */
export class PipelineCarriers {
  /** Takes the next frame. */
  current: Carrier;
  /** The upgraded connection, once the pipeline has moved to it. */
  upgraded: SocketCarrier | undefined;
  readonly #grpc: Carrier;
  #next: SocketCarrier | undefined;
  readonly #origin: PipelineOrigin;
  readonly #host: CarriersHost;
  readonly #events: StreamEvents & SocketCarrierEvents;
  readonly #headers: Readonly<Record<string, string>>;
  #mayUpgrade: boolean;

  constructor(origin: PipelineOrigin, host: CarriersHost, events: StreamEvents & SocketCarrierEvents) {
    this.#origin = origin;
    this.#host = host;
    this.#events = events;
    this.#mayUpgrade = host.options.pipelineUpgrade && origin.dialBeside !== undefined;
    this.#headers = {
      ...origin.headers,
      'user-agent': 'norikv-client',
      [QUORUM_NOTICES_HEADER]: '1',
      [ROLE_NOTICES_HEADER]: '1',
      ...(host.isProxy ? { 'norikv-pass-on': 'true' } : {}),
    };
    const headers = this.#mayUpgrade ? { ...this.#headers, [UPGRADE_NOTICES_HEADER]: '1' } : this.#headers;
    const onEnd = (end: StreamEnd): void => {
      if (this.upgraded === undefined || !end.isComplete) events.onEnd(end);
    };
    this.current = this.#grpc = origin.openStream(headers, { ...events, onEnd });
  }

  get canMove(): boolean {
    return this.#next?.isOpen === true;
  }

  upgrade(offer: number): void {
    const host = this.#host;
    if (!this.#mayUpgrade || host.now() - host.failedUpgradeMs < REFUSAL_MS) return;
    this.#mayUpgrade = false;
    host.failedUpgradeMs = host.now();
    const headers = { host: host.address, ...this.#headers, [UPGRADE_OFFER_HEADER]: String(offer) };
    const events = this.#events;
    // Until the move, the gRPC stream has the same notices, and only its bytes show whether the pipeline is alive.
    const ifMoved = (event: () => void) => (): void => {
      if (this.upgraded !== undefined) event();
    };
    try {
      this.#next = new SocketCarrier(this.#origin.dialBeside!(), headers, host.options, {
        onData: ifMoved(events.onData),
        onControl: ifMoved(events.onControl),
        onMessage: (message) => {
          if (this.upgraded === undefined) return;
          host.failedUpgradeMs = Number.NEGATIVE_INFINITY;
          events.onMessage(message);
        },
        onProgress: events.onProgress,
        onEnd: (end) => {
          this.#next = undefined;
          if (this.upgraded !== undefined) events.onEnd(end);
        },
      });
    } catch {
      // The pipeline stays on gRPC.
    }
  }

  move(): void {
    this.current = this.upgraded = this.#next!;
    this.#next = undefined;
    this.#grpc.end();
  }

  /** Half-closes the current carrier, which then stays the current one. */
  end(): void {
    this.#dropNext();
    this.current.end();
  }

  close(): void {
    this.#dropNext();
    this.upgraded?.close();
    this.#grpc.close();
  }

  #dropNext(): void {
    this.#mayUpgrade = false;
    // The pipeline's end says nothing against the upgrade.
    if (this.#next?.isOpen) this.#host.failedUpgradeMs = Number.NEGATIVE_INFINITY;
    this.#next?.close();
    this.#next = undefined;
  }
}
