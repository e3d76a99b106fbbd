// Delays the traffic between nodes: each advertises a proxy as its peer address. Gossip and clients are not delayed.
import { FaultProxy } from 'nori-testkit';
import { freePorts } from './servers.mjs';

/** Large enough that the proxy does not limit the throughput. */
const WINDOW_BYTES = 64 * 2 ** 20;

/** @type {(nodes: number, roundTripMs: number) => Promise<FaultProxy[]>} Each node must listen at its `target`. */
export const openPeerProxies = async (nodes, roundTripMs) => {
  const open = async (port) => {
    const proxy = await FaultProxy.open();
    proxy.target = `127.0.0.1:${port}`;
    Object.assign(proxy.link(), { delayMs: roundTripMs / 2, windowBytes: WINDOW_BYTES });
    return proxy;
  };
  return Promise.all((await freePorts(nodes)).map(open));
};
