/** The part of a `ClusterView` that tells which releases the nodes run. */
export interface Releases {
  readonly protocolRevision: number;
  readonly nodes: readonly { readonly nodeId: string; readonly state: number; readonly version: string }[];
}

/** `NodeState.ALIVE`. The web client does not load the generated code. */
const ALIVE = 1;

/**
 * Describes a live member before 0.7.0, which would ignore options of this client's requests. A node of revision 4 or
 * later never serves beside one. A view does not name its sender, which may also forward to any member.
 */
export const oldNodeProblem = ({ protocolRevision, nodes }: Releases): string | undefined => {
  if (protocolRevision >= 4) return undefined;
  const old = nodes.find(({ state, version }) => state === ALIVE && /^0\.[0-6]\./.test(version));
  return (
    old && `reports that ${old.nodeId} runs ${old.version}; this client needs 0.7.0 or later. Upgrade the nodes first`
  );
};
