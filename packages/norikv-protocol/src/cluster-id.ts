// Cluster ID succession. A cluster that is restored to replace another derives its ID from the former one, so that
// clients can follow. Nodes compare whole IDs, and treat a successor like any other cluster. This needs no further
// protocol field, but two restores of one cluster do not succeed each other.
//
// An ID has 32 lower-case hex digits: 12 random, 4 for the generation, and 16 for the lineage. The first cluster of a
// lineage chooses all of them at random. The random digits come first because displays abbreviate IDs.

/** The request header that names the cluster a `Kv` call is for, and the response header that names the node's. */
export const CLUSTER_ID_HEADER = 'norikv-cluster-id';
/** The value of the request header that accepts any cluster, and only asks for the response header. */
export const CLUSTER_ID_ANY = 'any';

const GENERATION_AT = 12;
const LINEAGE_AT = 16;
const GENERATIONS = 0x1_0000;
/** Generations wrap around, so only those a little ahead count as later. */
const GENERATIONS_AHEAD_MAX = 1024;

const generationOf = (id: string): number => Number.parseInt(id.slice(GENERATION_AT, LINEAGE_AT), 16);

/** Turns the random ID `freshId` into that of a successor of `formerId`. */
export function successorClusterId(formerId: string, freshId: string): string {
  const generation = ((generationOf(formerId) + 1) % GENERATIONS).toString(16);
  return freshId.slice(0, GENERATION_AT) + generation.padStart(4, '0') + formerId.slice(LINEAGE_AT);
}

/** Whether the cluster `id` replaces `formerId`, directly or through other successors. */
export function isSuccessorClusterId(id: string, formerId: string): boolean {
  const ahead = (generationOf(id) - generationOf(formerId) + GENERATIONS) % GENERATIONS;
  return id.slice(LINEAGE_AT) === formerId.slice(LINEAGE_AT) && ahead >= 1 && ahead <= GENERATIONS_AHEAD_MAX;
}
