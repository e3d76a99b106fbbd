import { isSuccessorClusterId } from 'norikv-protocol';
import { newestCluster } from '../../domain/cluster/lineage.js';
import type { KnownSuccessor } from '../../domain/cluster/node-descriptor.js';
import { NodeError } from '../../domain/node-error.js';
import { StartupError } from '../../domain/startup-error.js';
import type { Logger } from '../../ports/logger.js';
import type { MetaFile } from '../../ports/meta-file.js';

const FORMAT = 1;
/** Bounds the successors that a node remembers. Without TLS, anyone can claim to be a further one. */
const SUCCESSORS_MAX = 1024;

export interface ReplacementDependencies {
  readonly clusterId: string;
  readonly file: MetaFile;
  /** The node's `WriteFence`. */
  readonly fence: { setReplaced(error: NodeError | undefined): void; save(): Promise<void> };
  readonly logger: Logger;
}

interface Stored {
  readonly format: number;
  readonly successors: readonly KnownSuccessor[];
}

/**
 * Whether a restore has replaced this node's cluster (docs/rules.md, 22).
 *
 * A restore with `--replace` creates a *successor cluster*. If the old nodes come back, clients that still know their
 * addresses would write to data that nobody else reads. For example, a site is believed lost, is restored elsewhere,
 * and regains power a day later. Once its nodes learn of the successor, they refuse clients.
 *
 * The node keeps the successors that it knows of, and is replaced while there is one that no operator has overruled
 * with `norikv reinstate`.
 *
 * Both facts only grow: a successor is never forgotten, and one that was overruled stays so. Members can therefore
 * merge what they know in any order, and a node that was down cannot bring back a state that the others have left.
 *
 * A new successor takes effect before it is stored, because a full disk must not keep the node serving. A failed write
 * is repeated by {@link Replacement.save}.
 */
export class Replacement {
  readonly #deps: ReplacementDependencies;
  /** By successor: whether it is overruled. */
  readonly #known: Map<string, boolean>;
  readonly #listeners = new Set<() => void>();
  #error: NodeError | undefined;
  #isSaved = true;
  #lastSave: Promise<unknown> = Promise.resolve();

  private constructor(deps: ReplacementDependencies, successors: readonly KnownSuccessor[]) {
    this.#deps = deps;
    this.#known = new Map(successors.map(({ clusterId, isOverruled }) => [clusterId, isOverruled]));
  }

  /** Call it before the node serves. @throws StartupError if the file is damaged or has a newer format */
  static async open(deps: ReplacementDependencies): Promise<Replacement> {
    const bytes = await deps.file.load();
    const replacement = new Replacement(deps, bytes === undefined ? [] : decode(bytes));
    await replacement.#apply().catch(() => {});
    return replacement;
  }

  /** All known successors: first those that are not overruled, and newer ones before older ones. */
  get successors(): KnownSuccessor[] {
    return Array.from(this.#known, ([clusterId, isOverruled]) => ({ clusterId, isOverruled })).sort(
      (a, b) =>
        Number(a.isOverruled) - Number(b.isOverruled) || (isSuccessorClusterId(a.clusterId, b.clusterId) ? -1 : 1),
    );
  }

  /** The successors that are not overruled. While there is one, the node refuses clients. */
  get replacedBy(): string[] {
    return [...this.#known].flatMap(([clusterId, isOverruled]) => (isOverruled ? [] : clusterId));
  }

  /** What clients get. Undefined unless the node is replaced. */
  get error(): NodeError | undefined {
    return this.#error;
  }

  onChange(listener: () => void): void {
    this.#listeners.add(listener);
  }

  /** Merges what another node knows. IDs that do not succeed this cluster are ignored. */
  learn(successors: readonly KnownSuccessor[]): void {
    const news = successors.filter(
      ({ clusterId, isOverruled }) =>
        isSuccessorClusterId(clusterId, this.#deps.clusterId) &&
        (this.#known.has(clusterId) ? isOverruled && !this.#known.get(clusterId) : this.#known.size < SUCCESSORS_MAX),
    );
    if (news.length === 0) return;
    for (const { clusterId, isOverruled } of news) this.#known.set(clusterId, isOverruled);
    this.#isSaved = false;
    void this.#apply().catch((err: unknown) =>
      this.#deps.logger.error({ err }, 'The successors of this cluster cannot be stored. The node keeps trying'),
    );
  }

  /**
   * Durably overrules a successor, also one that the node has not met yet.
   * @throws NodeError
   */
  async reinstate(successorId: string): Promise<void> {
    const { clusterId } = this.#deps;
    if (!/^[0-9a-f]{32}$/.test(successorId) || !isSuccessorClusterId(successorId, clusterId)) {
      const what = successorId === clusterId ? "That is this cluster's own ID" : 'That is not the ID of a successor';
      const advice = 'Connect to the replaced cluster, and give the ID that its status names';
      throw new NodeError('INVALID_ARGUMENT', `${what}. This is cluster ${clusterId}. Nothing was changed. ${advice}.`);
    }
    this.learn([{ clusterId: successorId, isOverruled: true }]);
    await this.save();
  }

  /** Resolves when all that the node knows is durable. */
  save(): Promise<void> {
    const { file, fence } = this.#deps;
    const saving = this.#lastSave.then(async () => {
      try {
        if (!this.#isSaved) {
          this.#isSaved = true;
          const stored: Stored = { format: FORMAT, successors: this.successors };
          await file.save(new TextEncoder().encode(JSON.stringify(stored)));
        }
      } catch (error) {
        this.#isSaved = false;
        throw error;
      }
      await fence.save();
    });
    this.#lastSave = saving.catch(() => {});
    return saving;
  }

  #apply(): Promise<void> {
    const { clusterId, fence, logger } = this.#deps;
    const [first, ...others] = this.replacedBy;
    const error = first === undefined ? undefined : replacedError(clusterId, newestCluster(first, ...others));
    if (error?.message !== this.#error?.message) {
      this.#error = error;
      if (error === undefined) logger.warn({}, 'An operator has reinstated this cluster. The node serves again');
      else logger.error({ code: 'CLUSTER_REPLACED', successors: this.replacedBy }, error.message);
    }
    fence.setReplaced(this.#error);
    for (const listener of this.#listeners) listener();
    return this.save();
  }
}

/** `UNAVAILABLE`, so that a client turns to its other endpoints, where it may find the successor. */
const replacedError = (clusterId: string, successorId: string): NodeError =>
  new NodeError(
    'UNAVAILABLE',
    `Cluster ${clusterId} has been replaced by the restored cluster ${successorId}, and refuses clients. ` +
      'The request was not applied. Connect to the nodes of that cluster.',
  );

const decode = (bytes: Uint8Array): readonly KnownSuccessor[] => {
  const { format, successors } = JSON.parse(new TextDecoder().decode(bytes)) as Stored;
  if (format === FORMAT) return successors;
  throw new StartupError(
    'DATA_DIR_NEWER_FORMAT',
    `The successors of this cluster are stored in format ${format}; this version reads up to ${FORMAT}. ` +
      'Start the version that stored them, or a newer one.',
  );
};
