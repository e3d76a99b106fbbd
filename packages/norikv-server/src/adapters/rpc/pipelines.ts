import type { IncomingHttpHeaders } from 'node:http2';
import { create } from '@bufbuild/protobuf';
import type { Clock } from 'nori-io';
import type { Gauge, Meter } from 'nori-observe';
import { QUORUM_NOTICES_HEADER, READY_HEADER, ResultFrameSchema, UPGRADE_NOTICES_HEADER } from 'norikv-protocol';
import type { Caller } from '../../core/access/caller.js';
import type { Account, ClientLink } from '../../core/admission/account.js';
import type { Admission } from '../../core/admission/admission.js';
import type { KvOperations } from '../../ports/kv.js';
import { grpcTimeoutMs } from './call-timeout.js';
import { type NoticeSources, sendNotices } from './notices.js';
import type { RunnerContext } from './operation-runner.js';
import type { PipelineCarrier } from './pipeline-carrier.js';
import { PipelineStream } from './pipeline-stream.js';

export const PIPELINE_PATH = '/norikv.v1.Kv/Pipeline';
/** The user agent of the TypeScript SDK, which routes to leaders itself and wants NOT_LEADER instead of forwarding. */
const SDK_USER_AGENT = 'norikv-client';
/** The SDK sends this header to ask for forwarding when it cannot reach the leaders. */
const FORWARD_HEADER = 'norikv-pass-on';
/** Asks a pipeline to announce large frames. */
const SIZE_NOTICES_HEADER = 'norikv-size-notices';

/** When to invite a client to move its pipeline to an upgraded connection. */
export interface UpgradeOffers {
  /** A stream is considered after each so many frames. With 0, it is considered once, at its start. */
  readonly afterFrames: number;
  /** Undefined if the node makes no offer now. */
  offer(): number | undefined;
}

export interface PipelinesDependencies extends NoticeSources {
  readonly admission: Admission;
  readonly clock: Clock;
  readonly meter: Meter;
  /** Whether the node is ready and has a quorum. */
  readonly isReady: () => boolean;
  readonly contextOf: (node: KvOperations, account: Account, headers: IncomingHttpHeaders) => RunnerContext;
}

/** A call of `Kv.Pipeline` whose token and other headers have been accepted. */
export interface PipelineCall {
  readonly carrier: PipelineCarrier;
  readonly link: ClientLink;
  readonly headers: IncomingHttpHeaders;
  readonly caller: Caller;
  /** Absent for a pipeline that is upgraded already. */
  readonly offers?: UpgradeOffers;
  readonly onEnded: (pipeline: PipelineStream) => void;
}

/** Opens the pipelines of both carriers, with their accounts, revocation, notices and metrics. */
export class Pipelines {
  readonly #deps: PipelinesDependencies;
  readonly #all: Gauge;
  readonly #byCarrier: Readonly<Record<PipelineCarrier['name'], Gauge>>;

  constructor(deps: PipelinesDependencies) {
    const { meter } = deps;
    this.#deps = deps;
    this.#all = meter.gauge('rpc_pipeline_streams', {}, { help: 'Open Kv.Pipeline streams.' });
    const help = 'Open Kv.Pipeline streams, by what carries them: grpc or upgrade.';
    const gaugeOf = (carrier: string): Gauge => meter.gauge('norikv_rpc_pipeline_carriers', { carrier }, { help });
    this.#byCarrier = { grpc: gaugeOf('grpc'), upgrade: gaugeOf('upgrade') };
  }

  open({ carrier, link, headers, caller, offers, onEnded }: PipelineCall): PipelineStream {
    const deps = this.#deps;
    const timeoutMs = grpcTimeoutMs(headers['grpc-timeout'] as string | undefined);
    const routesItself = headers['user-agent'] === SDK_USER_AGENT && !headers[FORWARD_HEADER];
    const account = deps.admission.open('stream', link);
    account.holdFor(caller.holder);
    const context = deps.contextOf(routesItself ? caller.node : caller.forwarder, account, headers);
    const unwatch = caller.onRevoked((error) => pipeline.revoke(error));
    const ended = (): void => {
      unwatch();
      stopNotices();
      onEnded(pipeline);
      this.#count(carrier, -1);
    };
    // Behind a proxy, a health check may reach another node than this stream.
    const response = headers[QUORUM_NOTICES_HEADER] === undefined ? {} : { [READY_HEADER]: String(deps.isReady()) };
    const pipeline: PipelineStream = new PipelineStream(carrier, context, timeoutMs, ended, response);
    const stopNotices = sendNotices(
      deps,
      (name) => name in headers,
      (notice) => pipeline.sendNotice(notice),
    );
    pipeline.announcesSizes = headers[SIZE_NOTICES_HEADER] !== undefined;
    if (offers !== undefined && UPGRADE_NOTICES_HEADER in headers) offerUpgrade(pipeline, offers);
    this.#count(carrier, 1);
    return pipeline;
  }

  #count({ name }: PipelineCarrier, change: number): void {
    this.#all.add(change);
    this.#byCarrier[name].add(change);
  }
}

const offerUpgrade = (pipeline: PipelineStream, offers: UpgradeOffers): void => {
  let frames = 0;
  const consider = (): void => {
    const upgradeOffer = offers.offer();
    if (upgradeOffer === undefined) return;
    pipeline.onFrame = undefined;
    pipeline.sendNotice(create(ResultFrameSchema, { upgradeOffer }));
  };
  if (offers.afterFrames === 0) consider();
  else {
    pipeline.onFrame = () => {
      if (++frames % offers.afterFrames === 0) consider();
    };
  }
};
