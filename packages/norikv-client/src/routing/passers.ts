import type { Channel } from '../transport/channel.js';

/** What passers need of the client. */
export interface PasserHost {
  /** Connections on which nodes are asked for what they lead. */
  channels(): Iterable<Channel>;
  /** Connects to a node that is to pass on what is sent. */
  open(address: string): Channel;
}

export class Passers {
  readonly #host: PasserHost;
  /** By address. One that has failed stays, and tries again by itself, slower each time. */
  readonly #passers = new Map<string, Channel>();

  constructor(host: PasserHost) {
    this.#host = host;
  }

  /** Those there are. */
  all(): Iterable<Channel> {
    return this.#passers.values();
  }

  /** One that works, or is being connected to; undefined: there is no node that could pass anything on. */
  find(): Channel | undefined {
    for (const passer of this.#passers.values()) {
      if (passer.isInGracePeriod || (passer.state === 'ready' && !passer.isDraining)) return passer;
    }
    const addresses: string[] = [];
    for (const { address, state, isDraining } of this.#host.channels()) {
      if (state === 'ready' && !isDraining && !this.#passers.has(address)) addresses.push(address);
    }
    // Not the same node for all clients.
    const address = addresses[Math.floor(Math.random() * addresses.length)];
    if (address === undefined) return undefined;
    const passer = this.#host.open(address);
    this.#passers.set(address, passer);
    return passer;
  }

  /** Ends those that have nothing to do. Returns whether all had nothing. */
  dismiss(): boolean {
    for (const [address, passer] of [...this.#passers]) {
      if (passer.pending > 0) continue;
      passer.close();
      this.#passers.delete(address);
    }
    return this.#passers.size === 0;
  }

  close(): void {
    for (const passer of this.#passers.values()) passer.close();
    this.#passers.clear();
  }
}
