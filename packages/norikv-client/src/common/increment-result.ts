import { invalidArgument, type NoriError } from './errors.js';

interface Run {
  readonly hasReturned: boolean;
  failure: NoriError | undefined;
}

const isPlain = (value: object): boolean =>
  Array.isArray(value) || value instanceof Map || !Object.getPrototypeOf(Object.getPrototypeOf(value) ?? value);

/**
 * What `tx.increment` returns during one run. The counter is unknown until the commit, so a function that uses the
 * result as a number, such as for an ID, would commit wrong data. Any use but `await` therefore fails the run. For the
 * caller of `transact`, the result is undefined.
 */
export class IncrementResult {
  /** A proxy also refuses `structuredClone` and the reading of a field. */
  readonly value: object = new Proxy(
    {},
    {
      get: (_, name) => {
        if (name === Symbol.toPrimitive || name === 'toJSON') return () => this.#refuse();
        return typeof name === 'symbol' || name === 'then' || name === 'constructor' ? undefined : this.#refuse();
      },
    },
  );
  readonly #run: Run;

  constructor(run: Run) {
    this.#run = run;
  }

  /** @throws NoriError if it is one of the arguments of a write */
  refuseAmong(given: object): void {
    if (Object.values(given).includes(this.value)) this.#refuse();
  }

  /** Replaces it with undefined in the function's result: in arrays, maps and plain objects, and in their members. */
  removeFrom<Result>(result: Result): Result {
    const root = { result };
    const containers = new Set<object>([root]);
    for (const container of containers) {
      const isMap = container instanceof Map;
      const descends = isPlain(container);
      for (const name of isMap ? container.keys() : Object.keys(container)) {
        // This calls no getter.
        const member: unknown = isMap ? container.get(name) : Object.getOwnPropertyDescriptor(container, name)?.value;
        if (member !== this.value) {
          if (descends && member && typeof member === 'object' && !ArrayBuffer.isView(member)) containers.add(member);
        } else if (isMap) container.set(name, undefined);
        else Reflect.set(container, name, undefined);
      }
    }
    return root.result;
  }

  #refuse(): undefined {
    if (this.#run.hasReturned) return undefined;
    throw (this.#run.failure ??= invalidArgument(
      'tx.increment returns no value, because the counter changes only at the commit. To number records, read the ' +
        'counter with tx.getJson and put the next number, or call db.increment before transact',
    ));
  }
}
