// The `Meta` service: streams the cluster map that clients route by.
import { create, toBinary } from '@bufbuild/protobuf';
import { BinaryWriter, WireType } from '@bufbuild/protobuf/wire';
import type { ServiceImpl } from '@connectrpc/connect';
import { ClusterViewSchema, type Meta, type WatchClusterResponse, WatchClusterResponseSchema } from 'norikv-protocol';
import { linkedController } from '../../core/time/waiting.js';
import type { ClusterSnapshot, KvNode } from '../../ports/kv.js';
import { clusterView } from './cluster-view.js';
import { LatestValue } from './latest-value.js';
import { toInteger } from './request-fields.js';

const encodedResponses = new WeakMap<ClusterSnapshot, WatchClusterResponse>();

/**
 * A response for the binary format, whose map is encoded once for all watchers. Encoding takes milliseconds, so doing
 * it for each of a thousand clients would delay heartbeats, and the resulting elections would change the map again.
 * Connect accepts only messages, so the bytes are attached as an unknown field, which protobuf copies unchanged.
 */
const encodedResponse = (cluster: ClusterSnapshot): WatchClusterResponse => {
  let response = encodedResponses.get(cluster);
  if (response === undefined) {
    const data = new BinaryWriter().bytes(toBinary(ClusterViewSchema, clusterView(cluster))).finish();
    response = create(WatchClusterResponseSchema);
    response.$unknown = [
      { no: WatchClusterResponseSchema.field.view.number, wireType: WireType.LengthDelimited, data },
    ];
    encodedResponses.set(cluster, response);
  }
  return response;
};

/**
 * Builds the implementation of `norikv.v1.Meta`.
 *
 * @param drainSignal ends watches with its reason
 */
export const metaService = (node: KvNode, drainSignal: AbortSignal): ServiceImpl<typeof Meta> => ({
  async *watchCluster(request, context) {
    const knownEpoch = toInteger('known_epoch', request.knownEpoch);
    const isJson = /json/i.test(context.requestHeader.get('content-type') ?? '');
    let revision = 0;
    let isFirst = true;
    const latest = new LatestValue<ClusterSnapshot>();
    const stop = node.onClusterChange(() => latest.set(node.cluster()));
    latest.set(node.cluster());
    const { signal } = linkedController(context.signal, drainSignal);
    try {
      for await (const cluster of latest.values(signal)) {
        // A client that kept this map would not look for the successor.
        if (node.refusal !== undefined) throw node.refusal;
        const isKnown = cluster.epoch < knownEpoch || (isFirst && cluster.epoch === knownEpoch);
        isFirst = false;
        if (isKnown || cluster.revision <= revision) continue;
        revision = cluster.revision;
        const response = isJson ? { view: clusterView(cluster) } : encodedResponse(cluster);
        yield { ...response, timeMs: BigInt(Math.floor(node.timeMs())), featureLevel: node.featureLevel() };
      }
    } finally {
      stop();
    }
  },
});
