import { clearTimeout, setTimeout } from 'nori-observe/time';
import type { SwimError } from '../errors.js';
import type { Address, Member, NodeId } from '../member.js';
import { type JoinAttempt, SwimJoinError } from './joins.js';
import { JOIN_FAILURES } from './key-mismatch.js';

/** Of the seeds passed to `join`, only the latest are kept, because a program may pass ever new addresses. */
const JOINED_SEEDS_MAX = 64;
/** While all addresses of a name are live members, it is resolved only once in this many rounds. */
const ROUNDS_PER_LOOKUP = 15;

export interface SeedRetrierDependencies {
  /** 0 disables the retries. */
  readonly intervalMs: number;
  readonly onError: ((attempt: JoinAttempt) => void) | undefined;
  /** The live members, including this node. */
  members(): readonly Pick<Member, 'id' | 'address'>[];
  resolve(seed: string): Promise<Address[]>;
  /** Joins through one address. Resolves to the ID of the node there, which may be this one. */
  join(address: Address): Promise<NodeId>;
}

interface Seed {
  readonly name: string;
  /** Its addresses, each with the node that last responded there. That node may advertise another address. */
  nodes: Map<Address, NodeId | undefined>;
  isBusy: boolean;
  /** Failures that suggest a wrong setting, since the last success. */
  refusals: number;
}

/**
 * Joins again through each seed that is not a live member.
 *
 * The protocol retries dead members, but neither those that left nor those that it has never met. So a first member
 * that leaves and restarts would stay alone, as would one that starts while its seeds are unreachable. In each round:
 *
 * 1. Seeds whose addresses all belong to live members are skipped. A complete cluster therefore sends nothing.
 * 2. The others are resolved again, and each absent address gets an ordinary join.
 * 3. Failures are reported. They never stop this node, which may be a member of a healthy cluster.
 */
export class SeedRetrier {
  readonly #dependencies: SeedRetrierDependencies;
  readonly #configured: readonly string[];
  readonly #seeds = new Map<string, Seed>();
  #timer: NodeJS.Timeout | undefined;
  #rounds = 0;
  #isStopped: boolean;

  /** @param configured the seeds that are never dropped */
  constructor(dependencies: SeedRetrierDependencies, configured: readonly string[]) {
    this.#dependencies = dependencies;
    this.#configured = configured;
    this.#isStopped = dependencies.intervalMs === 0;
    this.add(configured);
  }

  add(names: readonly string[]): void {
    if (this.#isStopped || names.length === 0) return;
    for (const name of names) {
      const seed = this.#seeds.get(name) ?? { name, nodes: new Map(), isBusy: false, refusals: 0 };
      this.#seeds.delete(name);
      this.#seeds.set(name, seed);
    }
    const joined = [...this.#seeds.keys()].filter((name) => !this.#configured.includes(name));
    for (const name of joined.slice(0, -JOINED_SEEDS_MAX)) this.#seeds.delete(name);
    if (this.#timer === undefined) this.#schedule();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#timer);
  }

  /** Reports a failed attempt. Without a listener, warns once about a seed that is more than merely absent. */
  report(attempt: JoinAttempt): void {
    const { onError } = this.#dependencies;
    const seed = this.#seeds.get(attempt.seed);
    if (onError !== undefined) onError(attempt);
    // A seed that is just stopping can cause one such failure.
    else if (seed !== undefined && !isAbsence(attempt.error) && ++seed.refusals === 2) {
      const message = `nori-swim: cannot join through ${JSON.stringify(seed.name)}. ${attempt.error.message}`;
      process.emitWarning(message, { type: 'NoriWarning', code: 'SWIM_JOIN_FAILED' });
    }
  }

  #schedule(): void {
    this.#timer = setTimeout(() => this.#round(), this.#dependencies.intervalMs);
  }

  #round(): void {
    this.#schedule();
    const members = this.#dependencies.members();
    const isAlone = members.length === 1;
    const addresses = new Set(members.map(({ address }) => address));
    // A load balancer that has led this node to itself may lead it to another one next.
    const ids = new Set<NodeId | undefined>(isAlone ? [] : members.map(({ id }) => id));
    const absentOf = ({ nodes }: Seed): Address[] =>
      [...nodes.keys()].filter((address) => !addresses.has(address) && !ids.has(nodes.get(address)));
    const isLookupDue = ++this.#rounds % ROUNDS_PER_LOOKUP === 0 || isAlone;
    for (const seed of this.#seeds.values()) {
      if (seed.isBusy) continue;
      if (isLookupDue || seed.nodes.size === 0 || absentOf(seed).length > 0) void this.#retry(seed, absentOf);
    }
  }

  async #retry(seed: Seed, absentOf: (seed: Seed) => Address[]): Promise<void> {
    seed.isBusy = true;
    try {
      const addresses = await this.#dependencies.resolve(seed.name);
      seed.nodes = new Map(addresses.map((address) => [address, seed.nodes.get(address)]));
    } catch (error) {
      if (!this.#isStopped) this.report({ seed: seed.name, error: error as SwimError });
    }
    await Promise.all(absentOf(seed).map((address) => this.#join(seed, address)));
    seed.isBusy = false;
  }

  async #join(seed: Seed, address: Address): Promise<void> {
    try {
      seed.nodes.set(address, await this.#dependencies.join(address));
      seed.refusals = 0;
    } catch (error) {
      // Any other error means that this node has left or closed.
      if (!(error instanceof SwimJoinError)) return;
      for (const attempt of error.attempts) this.report({ ...attempt, seed: seed.name });
    }
  }
}

const isAbsence = ({ code, message }: SwimError): boolean =>
  code === 'SWIM_SEED_UNREACHABLE' && !Object.values(JOIN_FAILURES).some((why) => message.endsWith(why));
