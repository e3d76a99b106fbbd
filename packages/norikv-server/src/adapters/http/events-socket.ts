// `/ws/events`: live events and status over WebSocket. A frame is a MessagePack map, or JSON with `?format=json`.
//
//   { type: 'snapshot', status, dropped, events }   on connect, and after a client fell behind
//   { type: 'events', dropped, events }             every 50 ms, if there are new events
//   { type: 'status', status }                      every second
//
// With `?scope=cluster`:
//
//   { type: 'cluster', isWhole, report }            on connect with the last hour, then every second with the changes
//
// `dropped` counts the events lost since the previous frame.

import type { IncomingMessage } from 'node:http';
import type { Duplex } from 'node:stream';
import { encode } from '@msgpack/msgpack';
import type { Clock, TimerHandle } from 'nori-io';
import { WebSocket, WebSocketServer } from 'ws';
import type { Caller } from '../../core/access/caller.js';
import type { Admission } from '../../core/admission/admission.js';
import { displayKey } from '../../domain/display-text.js';
import type { Holder, Holdings } from '../../domain/holders.js';
import { BEARER_PROTOCOL_PREFIX, WEBSOCKET_PROTOCOL } from '../requests/bearer-token.js';

const BATCH_INTERVAL_MS = 50;
const STATUS_INTERVAL_MS = 1_000;
/** The peers are asked this long before a status is sent, so that the status includes their responses. */
const POLL_AHEAD_MS = 250;
/** Clients send only control frames, which have at most 125 bytes. */
const PAYLOAD_BYTES_MAX = 1_024;
const GOING_AWAY = 1001;
const POLICY_VIOLATION = 1008;
/** How long a client may take to complete the closing handshake. */
const CLOSE_TIMEOUT_MS = 1_000;

/**
 * A client is skipped above `skipAboveBytes` of backlog, and disconnected above `cutAboveBytes` or after `cutAfterMs`.
 */
export interface EventsLimits {
  /** Default 256 KiB. */
  readonly skipAboveBytes: number;
  /** Default 4 MiB. */
  readonly cutAboveBytes: number;
  /** Default 10 s. */
  readonly cutAfterMs: number;
}

const LIMITS_DEFAULT: EventsLimits = Object.freeze({
  skipAboveBytes: 256 * 1024,
  cutAboveBytes: 4 * 1024 * 1024,
  cutAfterMs: 10_000,
});

/** The `format` parameter. */
export type EventsFormat = 'msgpack' | 'json';
/** The `scope` parameter. */
export type EventsScope = 'node' | 'cluster';

export interface Subscription {
  readonly format: EventsFormat;
  readonly scope: EventsScope;
  readonly caller: Caller;
  /** Returns the node's health report. */
  readonly status: () => unknown;
}

interface Client extends Subscription {
  readonly socket: WebSocket;
  /** The caller forgets it when its token is dropped. */
  readonly holder: Holder;
  /** Monotonic time at which the client fell behind; undefined if it is keeping up. */
  behindSinceMs: number | undefined;
  /** While it is behind: the position of the first event that it missed. */
  missedFrom: number;
}

/** A frame that is encoded lazily, once per format. */
class Frame {
  readonly #content: unknown;
  #msgpack: Uint8Array | undefined;
  #json: string | undefined;

  constructor(content: unknown) {
    this.#content = content;
  }

  as(format: EventsFormat): Uint8Array | string {
    if (format === 'json') return (this.#json ??= JSON.stringify(this.#content));
    return (this.#msgpack ??= encode(this.#content));
  }
}

/** Never selects the subprotocol that holds a token, which the response would repeat. */
const selectProtocol = (offers: ReadonlySet<string>): string | false =>
  offers.has(WEBSOCKET_PROTOCOL)
    ? WEBSOCKET_PROTOCOL
    : ([...offers].find((offer) => !offer.startsWith(BEARER_PROTOCOL_PREFIX)) ?? false);

/**
 * Broadcasts events and reports to WebSocket clients. A slow client never causes unbounded buffering: it gets no frames
 * while its backlog is over the limit, then one snapshot to catch up, and it is disconnected if the backlog persists.
 *
 * All users see the same events and reports, so a shared frame is read through the caller of any one client.
 */
export class EventsSocket {
  readonly #clock: Clock;
  readonly #limits: EventsLimits;
  readonly #server = new WebSocketServer({
    noServer: true,
    clientTracking: false,
    perMessageDeflate: false,
    maxPayload: PAYLOAD_BYTES_MAX,
    handleProtocols: selectProtocol,
  });
  readonly #clients = new Set<Client>();
  readonly #holdings: Holdings;
  /** Events before this position have been sent to the clients that are not behind. */
  #sent = 0;
  /** The same position for cluster reports. */
  #reportsSent = 0;
  #statusAtMs = 0;
  #timer: TimerHandle | undefined;

  constructor(clock: Clock, admission: Admission, limits: Partial<EventsLimits> = {}) {
    this.#holdings = admission.holdingsOf('eventSockets', { used: () => this.#clients.size });
    this.#clock = clock;
    this.#limits = { ...LIMITS_DEFAULT, ...limits };
  }

  isFullFor(holder: Holder): boolean {
    const { used, max } = this.#holdings.use;
    return used >= max && !this.#holdings.fitsReserve(holder, 1);
  }

  /** Completes the WebSocket handshake of a connection. */
  upgrade(request: IncomingMessage, socket: Duplex, head: Buffer, subscription: Subscription): void {
    this.#server.handleUpgrade(request, socket, head, (webSocket) => this.#open(webSocket, subscription));
  }

  /** Closes all clients with the status "going away". */
  close(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    for (const client of this.#clients) this.#disconnect(client, GOING_AWAY, 'The node is shutting down');
  }

  #disconnect({ socket }: Client, code: number, reason: string): void {
    socket.close(code, reason);
    this.#clock.setTimer(CLOSE_TIMEOUT_MS, () => socket.terminate(), { unref: true });
  }

  #open(socket: WebSocket, subscription: Subscription): void {
    const { holder } = subscription.caller;
    const client: Client = { socket, holder, ...subscription, behindSinceMs: undefined, missedFrom: 0 };
    if (this.#clients.size === 0) this.#sent = client.caller.events.next;
    else this.#flush();
    // Events that were overwritten before a client connected do not count as dropped.
    const first =
      client.scope === 'cluster' ? this.#wholeCluster(client) : { ...this.#snapshot(client, 0), dropped: 0 };
    this.#clients.add(client);
    this.#holdings.add(holder, 1);
    socket.on('error', () => socket.terminate());
    const unwatch = client.caller.onRevoked(({ message }) => this.#disconnect(client, POLICY_VIOLATION, message));
    socket.on('close', () => {
      unwatch();
      this.#holdings.add(holder, -1);
      this.#clients.delete(client);
    });
    socket.send(new Frame(first).as(subscription.format));
    this.#schedule();
  }

  #schedule(): void {
    if (this.#clients.size === 0) return;
    this.#timer ??= this.#clock.setTimer(
      BATCH_INTERVAL_MS,
      () => {
        this.#timer = undefined;
        this.#flush();
        this.#schedule();
      },
      { unref: true },
    );
  }

  #snapshot({ caller, status }: Client, from: number) {
    const { events, dropped } = caller.events.since(from);
    return { type: 'snapshot', status: status(), dropped, events };
  }

  #wholeCluster({ caller }: Client) {
    const { next, report } = caller.watch.since(0);
    // No other subscriber needs the earlier changes.
    if (!this.#hasClientFor('cluster')) this.#reportsSent = next;
    const user = caller.holder && { name: caller.holder, prefixes: caller.readable?.map(displayKey) };
    return { type: 'cluster', isWhole: true, report, user };
  }

  #clusterChanges({ caller }: Client) {
    const { next, report } = caller.watch.since(this.#reportsSent);
    this.#reportsSent = next;
    return { type: 'cluster', isWhole: false, report };
  }

  #hasClientFor(scope: EventsScope): boolean {
    for (const client of this.#clients) if (client.scope === scope) return true;
    return false;
  }

  #flush(): void {
    const [reader] = this.#clients;
    if (reader === undefined) return;
    const nowMs = this.#clock.monotonic();
    const from = this.#sent;
    const { next, dropped, events } = reader.caller.events.since(from);
    this.#sent = next;
    const frames: Record<EventsScope, Frame[]> = { node: [], cluster: [] };
    if (events.length > 0) frames.node.push(new Frame({ type: 'events', dropped, events }));
    const dueInMs = this.#statusAtMs + STATUS_INTERVAL_MS - nowMs;
    if (dueInMs <= POLL_AHEAD_MS && this.#hasClientFor('cluster')) reader.caller.watch.poll();
    if (dueInMs <= 0) {
      this.#statusAtMs = nowMs;
      if (this.#hasClientFor('node')) frames.node.push(new Frame({ type: 'status', status: reader.status() }));
      if (this.#hasClientFor('cluster')) frames.cluster.push(new Frame(this.#clusterChanges(reader)));
    }
    for (const client of this.#clients) {
      if (!this.#isReady(client, nowMs, from)) continue;
      if (client.behindSinceMs !== undefined) {
        client.behindSinceMs = undefined;
        const missed =
          client.scope === 'cluster' ? this.#wholeCluster(client) : this.#snapshot(client, client.missedFrom);
        client.socket.send(new Frame(missed).as(client.format));
      } else for (const frame of frames[client.scope]) client.socket.send(frame.as(client.format));
    }
  }

  /** Returns whether a client can take frames now, and disconnects one that is too far behind. */
  #isReady(client: Client, nowMs: number, from: number): boolean {
    const { socket } = client;
    if (socket.readyState !== WebSocket.OPEN) return false;
    const unsent = socket.bufferedAmount;
    if (unsent <= this.#limits.skipAboveBytes) return true;
    if (client.behindSinceMs === undefined) {
      client.behindSinceMs = nowMs;
      client.missedFrom = from;
    }
    if (unsent > this.#limits.cutAboveBytes || nowMs - client.behindSinceMs > this.#limits.cutAfterMs) {
      socket.terminate();
      this.#clients.delete(client);
    }
    return false;
  }
}
