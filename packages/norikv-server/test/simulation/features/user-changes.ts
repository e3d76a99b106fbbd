// Admins change users, and copies of their commands arrive late.

import type { Rng } from 'nori-testkit';
import { toHex } from '../../../src/domain/codec/hex.js';
import { asNodeError, NodeError } from '../../../src/domain/node-error.js';
import type { StoredToken, UserChange, UserCommand } from '../../../src/domain/users/user.js';
import type { UserTable } from '../../../src/domain/users/user-table.js';
import type { NodeUsers, UserListing } from '../../../src/ports/users.js';
import type { Simulation } from '../runner/simulation.js';
import type { Feature } from './feature.js';

const NAMES = ['ann', 'bob'];
const ADMINS = 2;
/** Together fewer than the table remembers, so that every retry learns its outcome. */
const CHANGES_PER_ADMIN_MAX = 60;
/** A call to a node that is killed or paused may never return. */
const CALL_TIMEOUT_MS = 3_000;
const COPY_DELAY_MS_MAX = 6_000;
const CONVERGENCE_MS = 60_000;

/** Every user and token, such as `ann` and `ann 0123456789ab`. */
const factsOf = ({ users }: UserTable): string[] =>
  [...users.values()].flatMap(({ name, tokens }) => [name, ...tokens.map(({ id }) => `${name} ${id}`)]);

/** The model: the facts after a change. */
const factsAfter = (facts: readonly string[], change: UserChange): readonly string[] => {
  const { name } = change;
  if (change.kind === 'add') return [...facts, name, ...change.tokens.map(({ id }) => `${name} ${id}`)];
  if (change.kind === 'add-token') return [...facts, `${name} ${change.token.id}`];
  if (change.kind === 'drop-token') return facts.filter((fact) => fact !== `${name} ${change.tokenId}`);
  return change.kind === 'remove' ? facts.filter((fact) => !fact.startsWith(name)) : facts;
};

/**
 * Admins change users through random nodes. Each retries a command until it has a definite outcome, so the whole
 * sequence of changes is known in the end, and every table that a node has ever had is compared with it.
 */
class UserChanges {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  /** The acknowledged changes, by the revision that each created. */
  readonly #changes = new Map<number, UserChange>();
  /** By node: the highest revision that it has confirmed as stored. */
  readonly #confirmed = new Map<string, number>();
  readonly #seen: { readonly nodeId: string; readonly table: UserTable }[] = [];
  readonly #copies: Promise<void>[] = [];
  #acknowledged = 0;
  /** Found inside a node's process, where an exception would count as a failure of the node. */
  #violation: string | undefined;

  /** Call it before the nodes start. */
  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    sim.forEveryNode((node) => {
      node.onUsers = ({ directory }) => directory.onChange(() => this.#observe(node.nodeId, directory.table));
    });
  }

  #observe(nodeId: string, table: UserTable): void {
    this.#seen.push({ nodeId, table });
    const confirmed = this.#confirmed.get(nodeId) ?? 0;
    if (table.revision < confirmed) {
      this.#violation ??= `${nodeId} is back at revision ${table.revision} of the users, after confirming ${confirmed}`;
    }
  }

  async run(): Promise<void> {
    await Promise.all(Array.from({ length: ADMINS }, () => this.#administer(this.#rng.fork())));
    await Promise.all(this.#copies);
  }

  /** Calls a random node. */
  #call<T>(rng: Rng, call: (users: NodeUsers) => Promise<T>): Promise<T | NodeError> {
    const node = rng.pick(this.#sim.nodes);
    return new Promise((resolve) => {
      const timeoutMs = node.isUp ? CALL_TIMEOUT_MS : 0;
      this.#sim.clock.setTimer(timeoutMs, () => resolve(new NodeError('UNAVAILABLE', 'No response.')));
      node.run(() => {
        if (node.users !== undefined) call(node.users).then(resolve, (error) => resolve(asNodeError(error)));
      });
    });
  }

  async #administer(rng: Rng): Promise<void> {
    for (let count = 0; count < CHANGES_PER_ADMIN_MAX && !this.#sim.isHealed;) {
      await this.#sim.pause(rng.range(10, 200));
      const acknowledged = this.#acknowledged;
      const listing = await this.#call(rng, ({ admin }) => admin.list());
      if (listing instanceof NodeError) continue;
      if (listing.revision < acknowledged) {
        throw new Error(`The users are listed at revision ${listing.revision}, after ${acknowledged} was acknowledged`);
      }
      const command = { expectedRevision: listing.revision, changeId: 1 + rng.uint32(), change: choose(listing, rng) };
      const revision = await this.#commit(command, rng);
      this.#copies.push(this.#sendCopy(command, revision, rng.fork()));
      if (revision === undefined) continue;
      count++;
      if (this.#changes.has(revision)) throw new Error(`Two changes of users created revision ${revision}`);
      this.#changes.set(revision, command.change);
      this.#acknowledged = Math.max(this.#acknowledged, revision);
      this.#sim.log(`revision ${revision} of the users: ${command.change.kind} ${command.change.name}`);
      if (rng.chance(0.3)) await this.#awaitRevision(revision, rng);
    }
  }

  /** Returns the revision of the change, or undefined if another change came first. */
  async #commit(command: UserCommand, rng: Rng): Promise<number | undefined> {
    for (;;) {
      const result = await this.#call(rng, ({ admin }) => admin.change(command));
      if (!(result instanceof NodeError)) return result;
      if (result.code === 'VERSION_MISMATCH') return undefined;
      if (result.code !== 'UNAVAILABLE') throw result;
      await this.#sim.pause(rng.range(10, 200));
    }
  }

  /** A copy that arrives much later changes nothing, and has the outcome of the original. */
  async #sendCopy(command: UserCommand, revision: number | undefined, rng: Rng): Promise<void> {
    await this.#sim.pause(rng.range(0, COPY_DELAY_MS_MAX));
    const result = await this.#call(rng, ({ admin }) => admin.change(command));
    const outcome = result instanceof NodeError ? result.code : result;
    if (outcome === 'UNAVAILABLE' || outcome === (revision ?? 'VERSION_MISMATCH')) return;
    this.#violation ??= `A late copy of the change after revision ${command.expectedRevision} ends with ${outcome}`;
  }

  async #awaitRevision(revision: number, rng: Rng): Promise<void> {
    const lagging = await this.#call(rng, ({ admin }) => admin.awaitRevision(revision));
    if (lagging instanceof NodeError) return;
    const confirming = this.#sim.nodes.filter(({ nodeId }) => !lagging.includes(nodeId));
    for (const { nodeId } of confirming) {
      this.#confirmed.set(nodeId, Math.max(revision, this.#confirmed.get(nodeId) ?? 0));
    }
    if (confirming.length === 0 || this.#sim.isHealed || !rng.chance(0.3)) return;
    const node = rng.pick(confirming);
    this.#sim.log(`${node.nodeId} loses power right after it confirmed revision ${revision}`);
    node.kill(true);
    await this.#sim.restart(node);
  }

  /** Call it after healing. @throws Error that describes the first violation */
  async check(): Promise<void> {
    this.#checkTables();
    if (this.#violation !== undefined) throw new Error(this.#violation);
    await this.#sim.eventually(CONVERGENCE_MS, () => {
      const behind = this.#sim.nodes.find(({ users }) => users?.directory.table.revision !== this.#acknowledged);
      return behind && `${behind.nodeId} does not reach revision ${this.#acknowledged} of the users`;
    });
    this.#checkTables();
  }

  #checkTables(): void {
    const model: (readonly string[])[] = [[]];
    for (const [, change] of [...this.#changes].sort(([a], [b]) => a - b))
      model.push(factsAfter(model.at(-1)!, change));
    for (const { nodeId, table } of this.#seen) {
      const [found, expected] = [factsOf(table), model[table.revision]].map(
        (facts) => facts && [...facts].sort().join(),
      );
      if (found === expected) continue;
      throw new Error(`At revision ${table.revision}, ${nodeId} has the users [${found}] instead of [${expected}]`);
    }
  }
}

/** A change that is valid at the revision of `listing`. */
const choose = ({ users }: UserListing, rng: Rng): UserChange => {
  const name = rng.pick(NAMES);
  const user = users.find((each) => each.name === name);
  const token: StoredToken = { id: toHex(rng.bytes(6)), hash: toHex(rng.bytes(32)), createdMs: 0 };
  const grants = [{ prefix: rng.bytes(rng.int(3)), canWrite: rng.chance(0.5) }];
  if (user === undefined) return { kind: 'add', name, isAdmin: false, grants, tokens: [token] };
  if (rng.chance(0.2)) return { kind: 'remove', name };
  if (rng.chance(0.1)) return { kind: 'grant', name, isAdmin: false, grants };
  if (user.tokens.length > 0 && rng.chance(0.6)) return { kind: 'drop-token', name, tokenId: rng.pick(user.tokens).id };
  return { kind: 'add-token', name, token };
};

export const users: Feature = {
  kind: 'workload',
  attach(sim, rng) {
    const changes = new UserChanges(sim, rng);
    let running: Promise<void>;
    return { background: () => (running = changes.run()), settle: () => running, check: () => changes.check() };
  },
};
