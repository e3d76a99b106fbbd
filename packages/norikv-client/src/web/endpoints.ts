/** A configured endpoint. */
export interface Endpoint {
  readonly url: string;
  /** Its most recent request got a response. */
  isReached: boolean;
}

/**
 * Selects the endpoint for requests: a random one until it fails, then the next. Clients thus spread over the nodes,
 * and each needs only one connection.
 */
export class Endpoints {
  readonly #all: readonly Endpoint[];
  /** Chosen on first use, because edge runtimes forbid random numbers while a module loads. */
  #at: number | undefined;
  /** Whether any endpoint has ever responded. */
  hasResponded = false;

  constructor(urls: readonly string[]) {
    this.#all = urls.map((url) => ({ url, isReached: false }));
  }

  get count(): number {
    return this.#all.length;
  }

  get current(): Endpoint {
    this.#at ??= Math.floor(Math.random() * this.count);
    return this.#all[this.#at]!;
  }

  /** Records a response of any kind. */
  reached(endpoint: Endpoint): void {
    endpoint.isReached = this.hasResponded = true;
  }

  /** Fails over to the next endpoint, unless another operation already has. */
  failOver(endpoint: Endpoint): void {
    if (this.current === endpoint) this.#at = (this.#at! + 1) % this.count;
  }
}
