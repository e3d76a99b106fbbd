import type { IncomingHttpHeaders } from 'node:http';
import { isIP } from 'node:net';
import { isWildcard } from '../../config/address.js';

/**
 * Validates `Host` and `Origin`, so that a page of another site cannot reach a node on its reader's machine, even
 * through a name that resolves to 127.0.0.1 (DNS rebinding).
 *
 * - The host must be a loopback name, the listen address, a configured name or a name in the node's certificate. An IP
 *   address cannot be rebound, so a node that listens on all addresses accepts any IP address.
 * - An `Origin` must equal the host, or be a configured origin. A configured origin passes with any host, because a
 *   page cannot forge its origin.
 * - Images, scripts, frames and links send no `Origin`. For those, `Sec-Fetch-Site` must not name another site, unless
 *   the `Referer` has a configured origin. Browsers send that header only over TLS and to loopback addresses.
 *
 * Names are normalized for case, a trailing dot, the port and IPv6 notation.
 */
export class HostPolicy {
  readonly #names: ReadonlySet<string>;
  readonly #anyAddress: boolean;
  readonly #origins: ReadonlySet<string>;
  readonly #isCertified: (name: string) => boolean;

  /**
   * @param boundHost the listen address, without brackets
   * @param allowedHosts further host names
   * @param allowedOrigins origins of other sites, as browsers send them
   * @param isCertified whether the node's certificate covers a name
   */
  constructor(
    boundHost: string,
    allowedHosts: readonly string[],
    allowedOrigins: readonly string[] = [],
    isCertified: (name: string) => boolean = () => false,
  ) {
    this.#isCertified = isCertified;
    this.#origins = new Set(allowedOrigins);
    this.#names = new Set(['localhost', '127.0.0.1', '::1', boundHost, ...allowedHosts].map(hostName));
    this.#anyAddress = isWildcard(boundHost);
  }

  /** Whether any cross-origin access is configured. */
  get allowsOrigins(): boolean {
    return this.#origins.size > 0;
  }

  isAllowedOrigin(origin: string): boolean {
    return this.#origins.has(origin);
  }

  /** Returns why a request with these headers is rejected, or undefined if it is accepted. */
  refuse(host: string | undefined, origin: string | undefined): string | undefined {
    if (origin !== undefined && this.isAllowedOrigin(origin)) return undefined;
    // Only HTTP/1.0 may omit Host. Browsers never do, but load balancer health checks can.
    if (host === undefined) return origin === undefined ? undefined : 'The request has an Origin and no Host';
    if (!this.#allows(hostName(host))) {
      return `Host '${host}' is not a name of this node; use the node's address, or add the name to allowed-hosts`;
    }
    // The origin may be https if a proxy terminates TLS.
    if (origin === undefined || isSameSite(origin, host)) return undefined;
    return `Origin '${origin}' does not match this node ('${host}'); add it to allowed-origins to allow it`;
  }

  /** Like `refuse`, for paths that accept any host: only requests with an `Origin` are checked. */
  refuseBrowser(host: string | undefined, origin: string | undefined): string | undefined {
    return origin === undefined ? undefined : this.refuse(host, origin);
  }

  /** Returns why a request without an `Origin` is rejected, if a browser has sent it for another origin's page. */
  refuseOtherSite(headers: IncomingHttpHeaders): string | undefined {
    const site = headers['sec-fetch-site'];
    if (site === undefined || site === 'same-origin' || headers.origin !== undefined) return undefined;
    // `none` stands for the address bar or a bookmark, but also for a prefetch that any page can request.
    if (site === 'none' && headers['sec-purpose'] === undefined) return undefined;
    const { referer = '' } = headers;
    if (URL.canParse(referer) && this.isAllowedOrigin(new URL(referer).origin)) return undefined;
    return "The request comes from another site's page; add its origin to allowed-origins, or use the address bar";
  }

  #allows(name: string): boolean {
    return this.#names.has(name) || (this.#anyAddress && isIP(name) !== 0) || this.#isCertified(name);
  }
}

/** Normalizes a host to lower case, without port, brackets and trailing dot. */
const hostName = (host: string): string => {
  const text = host.toLowerCase();
  const bracketed = /^\[([^\]]*)\](:\d*)?$/.exec(text)?.[1];
  const name = bracketed ?? (isIP(text) === 6 ? text : text.replace(/:\d*$/, '').replace(/(?<=.)\.$/, ''));
  return isIP(name) === 6 ? new URL(`http://[${name.replace(/%.*/, '')}]`).hostname.slice(1, -1) : name;
};

/** The host and port of a `Host` header, without the default port of `scheme`. */
const siteOf = (scheme: string, host: string): string => {
  const port = /:(\d+)$/.exec(host)?.[1] ?? '';
  return `${hostName(host)} ${port === (scheme === 'https' ? '443' : '80') ? '' : port}`;
};

const isSameSite = (origin: string, host: string): boolean => {
  const [, scheme, site] = /^(https?):\/\/(.+)$/.exec(origin.toLowerCase()) ?? [];
  return scheme !== undefined && siteOf(scheme, site!) === siteOf(scheme, host);
};
