/**
 * The part of the standard `Headers` that Connect uses for a gRPC call. The build substitutes it there
 * (scripts/build/plugins.mjs), because the first use of the global class loads all of `fetch`, a sixth of a cold
 * start. It validates nothing: node:http2 checks the headers that it sends and receives.
 */
export class CallHeaders {
  /** By lowercase name. */
  readonly #values = new Map<string, string>();

  constructor(initial: Iterable<readonly [string, string]> | Readonly<Record<string, string>> = {}) {
    for (const [name, value] of Symbol.iterator in initial ? initial : Object.entries(initial))
      this.append(name, value);
  }

  has(name: string): boolean {
    return this.#values.has(name.toLowerCase());
  }

  get(name: string): string | null {
    return this.#values.get(name.toLowerCase()) ?? null;
  }

  set(name: string, value: string): void {
    this.#values.set(name.toLowerCase(), value);
  }

  append(name: string, value: string): void {
    this.set(name, this.has(name) ? `${this.get(name)}, ${value}` : value);
  }

  delete(name: string): void {
    this.#values.delete(name.toLowerCase());
  }

  forEach(visit: (value: string, name: string) => void): void {
    for (const [name, value] of this.#values) visit(value, name);
  }

  [Symbol.iterator](): Iterator<[string, string]> {
    return this.#values.entries();
  }
}
