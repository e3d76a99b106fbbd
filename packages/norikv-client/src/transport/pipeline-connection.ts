import { CLUSTER_ID_HEADER, type ClusterView, NodeRole } from 'norikv-protocol';
import type { ClientTimer } from '../clock.js';
import { LocalConnection } from '../local/local-connection.js';
import type { Operation, OperationHolder } from '../operation.js';
import type { NodeConnection, PipelineOrigin, StreamEnd } from './carrier.js';
import type { Probed } from './channel-health.js';
import { Connection } from './connection.js';
import type { Notice } from './frame-reader.js';
import { GrpcCarrier } from './grpc-carrier.js';
import { hedge } from './hedge.js';
import { Pipeline, type PipelineEvents, type PipelineHost } from './pipeline.js';

/** The gRPC status with which a draining node ends a stream. Any other status means that it rejected a frame. */
const GRPC_UNAVAILABLE = 14;

/** The channel, as seen by all of its connections. */
export interface ConnectionHost extends PipelineHost {
  /** The ID of the client's cluster, in hex. Known once a view has been accepted. */
  readonly clusterId: string;
}

/** Receives the events of a {@link PipelineConnection}. */
export interface ConnectionOwner extends Partial<Omit<PipelineEvents, 'onEnd' | 'onOpen'>> {
  /** A node has accepted the pipeline. An owner with this callback must send nothing before, so it can be repeated. */
  onOpen?(isReady: boolean): void;
  /** Throwing rejects the node. */
  onView?(view: ClusterView): void;
  /** The first view was accepted, and the pipeline takes operations. */
  onReady?(): void;
  /** The node sent GOAWAY. */
  onDraining?(): void;
  /** An earlier attempt is no longer wanted. */
  onRelease?(): void;
  /** @param refused the node ended the stream because of something sent on it */
  onEnd(error: Error, refused: boolean): void;
}

/**
 * A connection with its pipeline. Its owner changes with its role: it may be opened as a replacement, then serve the
 * channel, and be replaced in turn.
 */
export class PipelineConnection implements OperationHolder, PipelineEvents, Probed {
  readonly address: string;
  readonly connection: NodeConnection;
  owner: ConnectionOwner;
  /** Undefined until the first view has been accepted. */
  pipeline: Pipeline | undefined;
  /** How long that took. */
  handshakeMs = 0;
  /** The node's latest notice says that it cannot reach a quorum. */
  lacksQuorum = false;
  role: NodeRole = NodeRole.UNSPECIFIED;
  /** Further pipelines, and the timer that opens them, until a node has accepted one. */
  readonly #spares: Pipeline[] = [];
  #repeats: ClientTimer | undefined;

  /** @param offset selects among the addresses of a host name */
  constructor(host: ConnectionHost, owner: ConnectionOwner, offset: number) {
    this.address = host.address;
    this.owner = owner;
    const startedMs = host.now();
    const { address, options } = host;
    const events = {
      onView: (view: ClusterView) => this.owner.onView?.(view),
      onEnd: (error: Error) => this.owner.onEnd(error, false),
    };
    const start = (origin: PipelineOrigin, mayRepeat: () => boolean): void => {
      this.handshakeMs = host.now() - startedMs;
      const open = (): Pipeline => new Pipeline(origin, host, this);
      this.pipeline = open();
      if (this.owner.onOpen !== undefined) {
        this.#repeats = hedge(host.clock, () => {
          if (mayRepeat()) this.#spares.push(open());
        });
      }
      this.owner.onReady?.();
    };
    if (options.local !== undefined) {
      const onReady = (origin: PipelineOrigin): void => start(origin, () => false);
      this.connection = new LocalConnection(options.local, options, { ...events, onReady });
      return;
    }
    const connection: Connection = new Connection(
      address,
      options,
      {
        ...events,
        onReady: (session, headers) => {
          const origin: PipelineOrigin = {
            // A load balancer may send this stream to another node than the cluster watch.
            headers: { ...headers, [CLUSTER_ID_HEADER]: host.clusterId },
            openStream: (all, stream) => {
              const onData = (): void => {
                connection.noteReceived();
                stream.onData();
              };
              return new GrpcCarrier(session, address, all, { ...stream, onData });
            },
            dialBeside: () => connection.dialBeside(),
          };
          start(origin, () => !session.closed && !session.destroyed);
        },
        onDraining: () => this.owner.onDraining?.(),
        hasOtherConnection: () => this.pipeline?.upgraded !== undefined,
      },
      offset,
    );
    this.connection = connection;
  }

  get receivedMs(): number {
    return (this.pipeline?.upgraded ?? this.connection).receivedMs;
  }

  checkHealth(): Promise<boolean> {
    return (this.pipeline?.upgraded ?? this.connection).checkHealth();
  }

  /** Leaves the matching attempts in flight, and returns their operations, which can then be sent again. */
  splitAttempts(matches: (operation: Operation) => boolean): Operation[] {
    const inFlight = this.pipeline?.inFlight;
    if (inFlight === undefined) return [];
    const split = inFlight.operations().filter((operation) => operation.original === undefined && matches(operation));
    for (const operation of split) inFlight.substitute(operation, operation.splitAttempt(this));
    return split;
  }

  release(attempt: Operation, cancel: boolean): void {
    this.pipeline?.release(attempt, cancel);
    this.owner.onRelease?.();
  }

  /** Closes the connection without calling `onEnd`. Returns the operations and earlier attempts that were in flight. */
  close(): Operation[] {
    const sent = this.pipeline?.inFlight.takeAll() ?? [];
    this.#keepOnly(this.pipeline);
    this.pipeline?.close();
    this.connection.close();
    this.owner = { onEnd: () => {} };
    return sent;
  }

  #keepOnly(chosen: Pipeline | undefined): void {
    this.#repeats?.cancel();
    for (const each of [this.pipeline, ...this.#spares.splice(0)]) if (each !== chosen) each?.close();
    this.pipeline = chosen;
  }

  // PipelineEvents.

  onOpen(isReady: boolean, pipeline: Pipeline): void {
    this.#keepOnly(pipeline);
    this.owner.onOpen?.(isReady);
  }

  onData(): void {
    this.owner.onData?.();
  }

  onFrame(isEmpty: boolean, notice: Notice | undefined): void {
    if (notice !== undefined) {
      this.lacksQuorum = notice.noQuorum ?? this.lacksQuorum;
      this.role = notice.role ?? this.role;
    }
    this.owner.onFrame?.(isEmpty, notice);
  }

  onRoom(): void {
    this.owner.onRoom?.();
  }

  onEnd({ message, status }: StreamEnd): void {
    const text = status === undefined ? message : `The node ended the stream with gRPC status ${status}: ${message}`;
    this.owner.onEnd(new Error(text), status !== undefined && status !== GRPC_UNAVAILABLE);
  }
}
