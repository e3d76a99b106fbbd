// Finds the replicas of each group, and chooses the one to read from.
import type { Clock } from 'nori-io';
import { within } from '../../core/time/waiting.js';
import { addCount, balanceFully } from '../../domain/cluster/balance.js';
import type { GroupId } from '../../domain/cluster/groups.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import { lowest } from '../../domain/cluster/zones.js';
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

/** Whether the member is on the other side of a split, so that its group 1 has other keys. */
export const hasOtherGroups = ({ placement }: NodeSurvey, groupCount: number): boolean =>
  placement.size > 0 && placement.size !== groupCount;

/** The replicas of these groups that have state. */
export const replicasOf = (surveys: ReadonlyMap<string, NodeSurvey>, groupCount: number): readonly Replica[] =>
  [...surveys]
    .filter(([, survey]) => !hasOtherGroups(survey, groupCount))
    .flatMap(([nodeId, { replicas }]) =>
      replicas.filter(({ appliedIndex }) => appliedIndex > 0).map((each) => ({ ...each, nodeId })),
    );

/**
 * Offers each replica of a group once. It prefers nodes that have failed least often, and then up-to-date voters. Among
 * those, it gives every host about equally much to read.
 */
export class ReplicaChooser {
  readonly #failures: ReadonlyMap<string, number>;
  readonly #untried = new Map<GroupId, Replica[]>();
  /** The size of each group, as a multiple of the median, and at least 1. */
  readonly #weights: ReadonlyMap<GroupId, number>;
  /** The weights that each host has been assigned. */
  readonly #loads = new Map<string, number>();

  constructor(replicas: readonly Replica[], failures: ReadonlyMap<string, number>) {
    this.#failures = failures;
    const sizes = new Map<GroupId, number>();
    for (const replica of replicas) {
      const { group, nodeId, snapshotBytes } = replica;
      this.#untried.set(group, [...(this.#untried.get(group) ?? []), replica]);
      this.#loads.set(hostOf(nodeId), 0);
      sizes.set(group, Math.max(sizes.get(group) ?? 1, snapshotBytes));
    }
    const median = [...sizes.values()].sort((a, b) => a - b)[sizes.size >> 1]!;
    this.#weights = new Map(Array.from(sizes, ([group, bytes]) => [group, Math.max(1, Math.round(bytes / median))]));
  }

  /** The groups for each node. Groups that have no replica left are omitted. */
  assign(groups: Iterable<GroupId>): Map<string, GroupId[]> {
    const counts = this.#loads;
    const choices = [...groups]
      .filter((group) => this.#untried.get(group)?.length)
      .map((group) => ({ group, weight: this.#weights.get(group)!, best: this.#bestByHost(group) }))
      .sort((a, b) => b.weight - a.weight);
    // The largest groups choose first, and stay. Those of ordinary size then even out the rest.
    const owners = choices.map(({ weight, best }) => {
      const host = lowest([...best.keys()], (each) => counts.get(each)!)[0]!;
      addCount(counts, host, weight);
      return [host];
    });
    balanceFully({
      counts,
      owners,
      allows: (at, _from, to) => choices[at]!.weight === 1 && choices[at]!.best.has(to),
    });
    const assigned = new Map<string, GroupId[]>();
    for (const [at, { group, best }] of choices.entries()) {
      const replica = best.get(owners[at]![0]!)!;
      const untried = this.#untried.get(group)!;
      untried.splice(untried.indexOf(replica), 1);
      if (!assigned.has(replica.nodeId)) assigned.set(replica.nodeId, []);
      assigned.get(replica.nodeId)!.push(group);
    }
    return assigned;
  }

  #bestByHost(group: GroupId): Map<string, Replica> {
    const untried = this.#untried.get(group)!;
    const term = Math.max(...untried.map(({ last }) => last.term));
    const index = Math.max(...untried.map(({ appliedIndex }) => appliedIndex));
    const staleness = ({ isVoter, last, appliedIndex }: Replica): number =>
      isVoter && last.term === term && appliedIndex >= index - LAG_ENTRIES_MAX ? 0 : 1;
    const reliable = lowest(untried, ({ nodeId }) => this.#failures.get(nodeId) ?? 0);
    return new Map(lowest(reliable, staleness).map((replica) => [hostOf(replica.nodeId), replica]));
  }
}
