import { distinctHosts } from '../../domain/cluster/hosts.js';
import { NodeError } from '../../domain/node-error.js';
import { StartupError } from '../../domain/startup-error.js';
import type { FenceFile } from '../../ports/fence-file.js';
import type { Logger } from '../../ports/logger.js';

const FORMAT = 1;
const HOW_TO_LIFT = 'To resume writes instead, run: norikv recover --cancel';

/** The write path that a fence closes. */
export interface FencedStore {
  /** Fails the queued writes and all later ones with `error`. Undefined accepts writes again. */
  refuseWrites(error: NodeError | undefined): void;
  /** Resolves when the writes that were already proposed are in the logs, or never will be. */
  whenAppended(): Promise<void>;
}

/**
 * Keeps a survivor of a quorum loss from changing while `norikv recover` copies its data.
 *
 * It may seem that a cluster without a quorum cannot change anyway. But some groups may still have one, and a node that
 * was believed lost may return. For example, n2 and n3 are declared lost, and the recovery copies the log of n1. Then
 * n2 comes back, and the two commit a put. Its client has an acknowledgement for a write that the restored cluster
 * lacks.
 *
 * The fence prevents that. While it is active:
 *
 * - The store refuses all writes, and `MetaClient` refuses changes of users, members and placement.
 * - The node exchanges no Raft messages with the lost members, so one that returns gives it no quorum.
 * - The reconcilers neither move nor delete replicas.
 *
 * Survivors still replicate among themselves, so the groups that have a quorum keep serving reads. For those reads
 * they still commit time entries and resolves, which change nothing that a restore would not derive by itself.
 *
 * The fence is stored before it takes effect, and loaded before the node opens its log. Only `set(undefined)` lifts it.
 *
 * A node of a replaced cluster is fenced in the same way, for as long as its `Replacement` says. The file then exists
 * too, so that the node still refuses writes after a rollback to a release that knows only this fence.
 */
export class WriteFence {
  readonly #file: FenceFile;
  readonly #logger: Logger;
  /** Undefined: there is no recovery. */
  #lost: readonly string[] | undefined;
  #replacedError: NodeError | undefined;
  #error: NodeError | undefined;
  #hasFile = false;
  #store: FencedStore | undefined;
  #lastChange: Promise<unknown> = Promise.resolve();

  private constructor(file: FenceFile, logger: Logger) {
    this.#file = file;
    this.#logger = logger;
  }

  /** @throws StartupError if the file is damaged or has a newer format */
  static async open(file: FenceFile, logger: Logger): Promise<WriteFence> {
    const fence = new WriteFence(file, logger);
    const bytes = await file.load();
    fence.#hasFile = bytes !== undefined;
    if (bytes !== undefined) fence.#apply(decode(bytes));
    return fence;
  }

  get isActive(): boolean {
    return this.#error !== undefined;
  }

  /** Whether `norikv recover` has set it. */
  get isRecovering(): boolean {
    return this.#lost !== undefined;
  }

  /** Why the node is not ready. Undefined if the fence is not active. */
  get refusal(): string | undefined {
    if (this.#replacedError !== undefined) return 'A restored cluster has replaced this one, which refuses clients';
    if (this.#lost === undefined) return undefined;
    return `Writes are fenced for a recovery from the loss of ${distinctHosts(this.#lost).join(', ')}. ${HOW_TO_LIFT}`;
  }

  /** What a refused write or change fails with. Undefined if the fence is not active. */
  get error(): NodeError | undefined {
    return this.#error;
  }

  /** Whether the node must not exchange Raft messages with this member. */
  excludes(nodeId: string): boolean {
    return this.#lost?.includes(nodeId) ?? false;
  }

  /** Call it before the store serves requests. */
  attach(store: FencedStore): void {
    this.#store = store;
    if (this.#error !== undefined) store.refuseWrites(this.#error);
  }

  /** See `BackupNode.setFence`. Calls take effect in order. One that cannot be stored changes nothing. */
  set(fence: { readonly lost: readonly string[] } | undefined): Promise<void> {
    return this.#serialize(async () => {
      await this.#write(fence?.lost);
      this.#apply(fence?.lost);
      await this.#store?.whenAppended();
    });
  }

  /** Takes effect at once. {@link WriteFence.save} stores it. @param error undefined if the cluster is not replaced */
  setReplaced(error: NodeError | undefined): void {
    if (error === this.#replacedError) return;
    this.#replacedError = error;
    this.#refuse();
  }

  save(): Promise<void> {
    return this.#serialize(async () => {
      if (this.#hasFile !== this.isActive) await this.#write(this.#lost);
    });
  }

  #serialize(step: () => Promise<void>): Promise<void> {
    const change = this.#lastChange.then(step);
    this.#lastChange = change.catch(() => {});
    return change;
  }

  async #write(lost: readonly string[] | undefined): Promise<void> {
    const fields = lost !== undefined ? { lost } : this.#replacedError && { lost: [], replaced: true };
    if (fields === undefined) await this.#file.remove();
    else await this.#file.save(new TextEncoder().encode(JSON.stringify({ format: FORMAT, ...fields })));
    this.#hasFile = fields !== undefined;
  }

  #apply(lost: readonly string[] | undefined): void {
    if (lost?.join() === this.#lost?.join()) return;
    this.#lost = lost;
    this.#refuse();
    if (lost === undefined) this.#logger.info({}, 'The recovery was cancelled. Writes are no longer fenced');
    else this.#logger.warn({ lost }, this.refusal!);
  }

  #refuse(): void {
    this.#error = this.#replacedError ?? (this.#lost && fencedError(this.#lost));
    this.#store?.refuseWrites(this.#error);
  }
}

/** Not `UNAVAILABLE`, which clients would retry until their deadline. */
const fencedError = (lost: readonly string[]): NodeError =>
  new NodeError(
    'QUORUM_UNAVAILABLE',
    `The cluster is being recovered from the loss of ${distinctHosts(lost).join(', ')}, and refuses writes. ` +
      'The request was not applied. Retry when the restored cluster runs.',
  );

/** Undefined if the file exists only because the cluster is replaced. */
const decode = (bytes: Uint8Array): readonly string[] | undefined => {
  const { format, lost, replaced } = JSON.parse(new TextDecoder().decode(bytes)) as {
    format: number;
    lost: string[];
    replaced?: true;
  };
  if (format === FORMAT) return replaced ? undefined : lost;
  throw new StartupError(
    'DATA_DIR_NEWER_FORMAT',
    `The node is fenced for a recovery, in format ${format}; this version reads up to ${FORMAT}. ` +
      'Start the version that fenced it, or a newer one.',
  );
};
