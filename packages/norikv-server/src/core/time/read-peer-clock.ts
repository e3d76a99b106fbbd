import type { Clock } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { asNodeError } from '../../domain/node-error.js';
import { type ClockReading, decodeClockReading } from '../../domain/peer-calls/clock-reading.js';
import type { NodeReport } from '../../ports/monitoring.js';
import { PEER_METHOD, type PeerCalls, type PeerMethod } from '../../ports/peer-calls.js';
import type { PeerClock } from './clock-vote.js';

interface ClockSource {
  readonly method: PeerMethod;
  readonly request: Uint8Array;
  readonly decode: (response: Uint8Array) => ClockReading;
}

/** In order of preference. A release without `readClock` still has its time in a report. */
const SOURCES: readonly ClockSource[] = [
  { method: PEER_METHOD.readClock, request: new Uint8Array(0), decode: decodeClockReading },
  {
    method: PEER_METHOD.report,
    request: new TextEncoder().encode(JSON.stringify({ sinceMs: Number.MAX_SAFE_INTEGER })),
    decode: (response) => {
      const { atMs } = JSON.parse(new TextDecoder().decode(response)) as NodeReport;
      return { wallMs: atMs, confirmedMs: undefined };
    },
  },
];

/**
 * Reads a peer's clock as offsets from the local monotonic clock, to within half of `timeoutMs`. Resolves with
 * undefined if the peer does not respond in time. A peer too old to report any time counts as agreeing with this node.
 */
export const readPeerClock = async (
  calls: PeerCalls,
  clock: Clock,
  nodeId: MemberId,
  timeoutMs: number,
): Promise<PeerClock | undefined> => {
  for (const { method, request, decode } of SOURCES) {
    const sentMs = clock.monotonic();
    try {
      const { wallMs, confirmedMs } = decode(await calls.call(nodeId, method, request, timeoutMs));
      const receivedMs = clock.monotonic();
      // After a pause of this process a response can be handled before its timeout.
      if (receivedMs - sentMs > timeoutMs) return undefined;
      const readMs = (sentMs + receivedMs) / 2;
      return {
        nodeId,
        wallMs: wallMs - readMs,
        confirmedMs: confirmedMs === undefined ? undefined : confirmedMs - readMs,
      };
    } catch (error) {
      if (asNodeError(error).code !== 'UNIMPLEMENTED') return undefined;
    }
  }
  return { nodeId, wallMs: clock.now() - clock.monotonic(), confirmedMs: undefined };
};
