// Finds the replicas of each group, and chooses the one to read from.
import type { Clock } from 'nori-io';
import { within } from '../../core/time/waiting.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import type { BackupSource, NodeSurvey, ReplicaSurvey } from '../../ports/backup.js';
import { isTransient } from './read-session.js';

/** How long a survey waits for the other members once one has responded. */
const STRAGGLER_MS = 2000;
/** Nodes respond at different moments, so healthy replicas of a busy group differ by some entries. */
const LAG_ENTRIES_MAX = 1000;

export interface Replica extends ReplicaSurvey {
  readonly nodeId: string;
}

/** Members that are down or slow are left out. */
export const surveyMembers = async (
  source: BackupSource,
  members: readonly string[],
  clock: Clock,
): Promise<ReadonlyMap<string, NodeSurvey>> => {
  const surveys = members.map((nodeId) => source.node(nodeId).survey());
  await Promise.any(surveys).catch(({ errors }: AggregateError) => {
    throw errors.find((error) => !isTransient(error)) ?? errors[0];
  });
  const responses = await Promise.all(
    surveys.map((survey) =>
      within(clock, STRAGGLER_MS, survey).catch((error: unknown) => {
        if (!isTransient(error)) throw error;
      }),
    ),
  );
  return new Map(responses.flatMap((survey, at) => (survey ? [[members[at]!, survey]] : [])));
};

/** The replicas that have state. */
export const replicasOf = (surveys: ReadonlyMap<string, NodeSurvey>): readonly Replica[] =>
  [...surveys].flatMap(([nodeId, { replicas }]) =>
    replicas.filter(({ appliedIndex }) => appliedIndex > 0).map((each) => ({ ...each, nodeId })),
  );

/**
 * Offers each replica of a group once. It prefers nodes that have failed least often, then up-to-date voters, and then
 * the node that has the fewest groups so far.
 */
export class ReplicaChooser {
  readonly #failures: ReadonlyMap<string, number>;
  readonly #untried = new Map<GroupId, Replica[]>();
  readonly #load = new Map<string, number>();

  constructor(replicas: readonly Replica[], failures: ReadonlyMap<string, number>) {
    this.#failures = failures;
    for (const replica of replicas) {
      this.#untried.set(replica.group, [...(this.#untried.get(replica.group) ?? []), replica]);
    }
  }

  /** The groups for each node. Groups that have no replica left are omitted. */
  assign(groups: Iterable<GroupId>): Map<string, GroupId[]> {
    const assigned = new Map<string, GroupId[]>();
    for (const group of groups) {
      const nodeId = this.#take(this.#untried.get(group) ?? []);
      if (nodeId === undefined) continue;
      this.#load.set(nodeId, (this.#load.get(nodeId) ?? 0) + 1);
      if (!assigned.has(nodeId)) assigned.set(nodeId, []);
      assigned.get(nodeId)!.push(group);
    }
    return assigned;
  }

  #take(untried: Replica[]): string | undefined {
    const term = Math.max(...untried.map(({ last }) => last.term));
    const index = Math.max(...untried.map(({ appliedIndex }) => appliedIndex));
    const staleness = ({ isVoter, last, appliedIndex }: Replica): number =>
      isVoter && last.term === term && appliedIndex >= index - LAG_ENTRIES_MAX ? 0 : 1;
    const failures = ({ nodeId }: Replica): number => this.#failures.get(nodeId) ?? 0;
    const load = ({ nodeId }: Replica): number => this.#load.get(nodeId) ?? 0;
    untried.sort((a, b) => failures(a) - failures(b) || staleness(a) - staleness(b) || load(a) - load(b));
    return untried.shift()?.nodeId;
  }
}
