// Makes the nodes of a cluster differ in how they take part in scans.
import type { Rng } from 'nori-testkit';
import { decodeForwarded, encodeForwarded } from '../../src/domain/peer-calls/forwarded-operation.js';
import { decodePartRequest, encodePartRequest } from '../../src/domain/peer-calls/scan-part.js';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import type { Simulation } from './simulation.js';

/** The request as a release without keys-only scans and counts understands it. */
const asOlderRelease = (sim: Simulation, method: number, body: Uint8Array): Uint8Array => {
  if (method === PEER_METHOD.scanPart) {
    const request = decodePartRequest(body);
    if (request.keysOnly) sim.count('part by an older peer');
    return encodePartRequest({ ...request, keysOnly: false, isShare: false, indexes: [] });
  }
  if (method !== PEER_METHOD.forward) return body;
  const { operation, ...rest } = decodeForwarded(body);
  if (operation.kind !== 'scan') return body;
  if (operation.keysOnly) sim.count('keys forwarded to an older peer');
  if (operation.countOnly) sim.count('count forwarded to an older peer');
  return encodeForwarded({ ...rest, operation: { ...operation, keysOnly: false, countOnly: false } });
};

/** Most nodes can cache only their keys, and one not even those. One or two respond to peers as an older release. */
export const varyScanPeers = (sim: Simulation, rng: Rng): void => {
  for (const [i, node] of rng.shuffle(sim.nodes).entries()) {
    node.residency = { exceedsCache: i < 2 || rng.chance(0.7), cachesKeys: i > 0 };
  }
  const older = rng.shuffle(sim.nodes).slice(0, rng.range(1, 2));
  for (const node of older) node.onCall = (method, body) => asOlderRelease(sim, method, body);
};
