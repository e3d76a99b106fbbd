// The requests and results of `norikv replicas` and `norikv leaders`.

export type TopologyChange = { readonly replicationFactor: number } | { readonly leaderZones: readonly string[] };

/** See `GetTopologyResponse` in admin.proto. */
export interface TopologyStatus {
  readonly revision: number;
  readonly replicationFactor: number;
  readonly groups: number;
  readonly settledGroups: number;
  readonly failureTolerance: number;
  readonly silentNodes: readonly string[];
  readonly leaderZones: readonly string[];
  readonly groupsByLeaderZone: Readonly<Record<string, number>>;
  readonly leaderObstacle: string;
}
