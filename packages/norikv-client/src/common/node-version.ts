import { PROTOCOL_REVISION } from 'norikv-protocol';

/** Describes a node that would ignore fields of this client's requests. */
export const oldNodeProblem = (revision: number): string | undefined =>
  revision >= PROTOCOL_REVISION
    ? undefined
    : `has protocol revision ${revision}, and this client needs ${PROTOCOL_REVISION}. Upgrade the nodes first`;
