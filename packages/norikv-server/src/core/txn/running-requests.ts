import type { GroupId } from '../../domain/cluster/groups.js';
import type { WriteIdentity } from '../../ports/kv.js';

/** The requests with several possible homes for which this node runs an attempt (docs/rules.md, 18). */
export class RunningRequests {
  /** The number of attempts, by home and identity. */
  readonly #counts = new Map<string, number>();

  /** Returns the function that ends the attempt. Calling that again has no effect. */
  add(home: GroupId, identity: WriteIdentity): () => void {
    const name = nameOf(home, identity);
    let isRunning = true;
    this.#counts.set(name, (this.#counts.get(name) ?? 0) + 1);
    return () => {
      if (!isRunning) return;
      isRunning = false;
      const left = this.#counts.get(name)! - 1;
      if (left === 0) this.#counts.delete(name);
      else this.#counts.set(name, left);
    };
  }

  has(home: GroupId, identity: WriteIdentity): boolean {
    return this.#counts.has(nameOf(home, identity));
  }
}

const nameOf = (home: GroupId, { clientId, sequence }: WriteIdentity): string => `${home} ${sequence} ${clientId}`;
