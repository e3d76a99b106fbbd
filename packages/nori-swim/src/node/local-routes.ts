import { formatHostPort, parseHostPort } from '../address.js';
import type { Address } from '../member.js';
import { ANY_HOST } from './resolver.js';

/**
 * Translates the addresses of members on this machine, because many NATs do not forward packets from the inside to
 * their own outside address (hairpinning). The core sees only advertised addresses.
 */
export class LocalRoutes {
  readonly #bound = new Map<Address, Address>();
  readonly #advertised = new Map<Address, Address>();

  /** @param own this node's advertised address @param ports the bound port for each advertised one */
  constructor(own: Address, bindHost: string, ports: ReadonlyMap<number, number>) {
    const { host } = parseHostPort(own, 'advertise');
    // A socket that is bound to `::` also receives IPv4.
    const localHost = ANY_HOST.has(bindHost) ? '127.0.0.1' : bindHost;
    for (const [advertisedPort, boundPort] of ports) {
      const advertised = formatHostPort(host, advertisedPort);
      const bound = formatHostPort(localHost, boundPort);
      this.#bound.set(advertised, bound);
      this.#advertised.set(bound, advertised);
    }
  }

  /** Where to send for a member's address. */
  destination(address: Address): Address {
    return this.#bound.get(address) ?? address;
  }

  /** The member's address for the source of a datagram. */
  sender(source: Address): Address {
    return this.#advertised.get(source) ?? source;
  }
}
