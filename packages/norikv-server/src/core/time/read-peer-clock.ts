import type { Clock } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { decodeClockReading } from '../../domain/peer-calls/clock-reading.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { PeerClock } from './clock-vote.js';

/**
 * Reads a peer's clock as offsets from the local monotonic clock, to within half of `timeoutMs`. Resolves with
 * undefined if the peer does not respond in time.
 */
export const readPeerClock = async (
  calls: PeerCalls,
  clock: Clock,
  nodeId: MemberId,
  timeoutMs: number,
): Promise<PeerClock | undefined> => {
  const sentMs = clock.monotonic();
  try {
    const response = await calls.call(nodeId, PEER_METHOD.readClock, new Uint8Array(0), timeoutMs);
    const { wallMs, confirmedMs } = decodeClockReading(response);
    const receivedMs = clock.monotonic();
    // After a pause of this process a response can be handled before its timeout.
    if (receivedMs - sentMs > timeoutMs) return undefined;
    const readMs = (sentMs + receivedMs) / 2;
    return {
      nodeId,
      wallMs: wallMs - readMs,
      confirmedMs: confirmedMs === undefined ? undefined : confirmedMs - readMs,
    };
  } catch {
    return undefined;
  }
};
