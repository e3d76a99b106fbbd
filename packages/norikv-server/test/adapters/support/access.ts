// The real `Access` around a test's node, with users that the test changes directly.
import { systemClock } from 'nori-io';
import { noopMeter } from 'nori-observe';
import { EventHub } from '../../../src/adapters/http/event-hub.js';
import { generateToken, hashToken } from '../../../src/adapters/users/tokens.js';
import { Access, type AccessOptions } from '../../../src/core/access/access.js';
import { mergeActivity } from '../../../src/core/activity/activity-survey.js';
import { BackupService } from '../../../src/core/backup/backup-service.js';
import type { Permissions, UserChange, UserCommand } from '../../../src/domain/users/user.js';
import { UserTable } from '../../../src/domain/users/user-table.js';
import type { KvNode } from '../../../src/ports/kv.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { ClusterReport } from '../../../src/ports/monitoring.js';
import type { UserAdmin, UserDirectory } from '../../../src/ports/users.js';

export const ROOT_TOKEN = 'the-root-token';

const NO_REPORT: ClusterReport = {
  ...{ atMs: 0, nodeId: 'node-1', clusterId: '', epoch: 0, replicationFactor: 1 },
  ...{ nodes: [], groups: [], problems: [] },
};

export const permissions = (read: readonly string[], write: readonly string[] = [], isAdmin = false): Permissions => ({
  isAdmin,
  grants: [...read, ...write].map((text, i) => ({ prefix: Buffer.from(text), canWrite: i >= read.length })),
});

/** The users of a cluster and one node's copy of them, which can lag. */
export class MemoryUsers implements UserDirectory, UserAdmin {
  table = UserTable.EMPTY;
  isCaughtUp = true;
  /** True: the copy changes only at a refresh. */
  isLagging = false;
  hasQuorum = true;
  refreshes = 0;
  #committed = UserTable.EMPTY;
  readonly #listeners = new Set<() => void>();

  /** Adds a user and returns its token. */
  add(name: string, granted: Permissions): string {
    const { text, id, hash } = generateToken();
    this.commit({ kind: 'add', name, ...granted, tokens: [{ id, hash, createdMs: 1 }] });
    return text;
  }

  commit(change: UserChange): number {
    const { revision } = this.#committed;
    const after = this.#committed.apply({ expectedRevision: revision, changeId: revision + 1, change });
    if (!(after instanceof UserTable)) throw new Error(after.why);
    this.#committed = after;
    if (!this.isLagging) this.#catchUp();
    return after.revision;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async refresh(): Promise<boolean> {
    this.refreshes++;
    await undefined;
    if (!this.hasQuorum) return false;
    this.#catchUp();
    this.isCaughtUp = true;
    return true;
  }

  async list() {
    return { revision: this.table.revision, users: [...this.table.users.values()] };
  }

  async change({ change }: UserCommand): Promise<number> {
    return this.commit(change);
  }

  async awaitRevision(): Promise<readonly string[]> {
    return [];
  }

  #catchUp(): void {
    this.table = this.#committed;
    for (const listener of this.#listeners) listener();
  }
}

export type TestAccessOptions = Partial<Pick<AccessOptions, 'mode' | 'requiresTls' | 'clock' | 'logger' | 'meter'>>;

/** Security is off unless `options` turn it on. */
export const testAccess = (node: KvNode, options: TestAccessOptions = {}) => {
  const users = new MemoryUsers();
  const events = new EventHub();
  const contention = async () => ({ keys: [], missing: [] });
  const activity = async (durationMs: number) => {
    if (node.failure?.code === 'RESOURCE_EXHAUSTED') throw node.failure;
    return mergeActivity(new Map(), durationMs);
  };
  const metricsPage = () => ({ contentType: 'text/plain; version=0.0.4; charset=utf-8', text: 'up 1\n' });
  const watch = { poll() {}, since: (from: number) => ({ next: from + 1, report: { ...NO_REPORT, epoch: from } }) };
  let rootHash = hashToken(ROOT_TOKEN);
  let onRootChange = () => {};
  const access = new Access({
    ...{ mode: 'off', requiresTls: false, clock: systemClock, logger: silentLogger, meter: noopMeter },
    ...options,
    services: {
      node,
      forwarder: node,
      watch,
      events,
      metricsPage,
      users,
      contention,
      activity,
      backup: new BackupService('n1'),
    },
    sampler: { running: undefined },
    directory: users,
    rootTokens: { has: (hash) => hash === rootHash, onChange: (listener) => (onRootChange = listener) },
    sha256: hashToken,
  });
  /** Replaces root's hash with that of `text`. */
  const setRootToken = (text: string) => {
    rootHash = hashToken(text);
    onRootChange();
  };
  return { access, users, events, watch, setRootToken };
};
