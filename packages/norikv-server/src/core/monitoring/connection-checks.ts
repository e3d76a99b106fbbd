// The health checks of the limits on connections and open files.
import type { Condition } from './condition.js';

/** As in the settings `rpc-addr`, `http-addr`, `peer-addr` and `gossip-addr`. */
export type LimitedPort = 'rpc' | 'http' | 'peer' | 'gossip';

export interface ConnectionHealth {
  /** The ports that are full, or have just refused a connection. */
  readonly refusing: readonly LimitedPort[];
  readonly openFilesMax: number;
  /** Whether the ports would accept more connections with more open files. */
  readonly isFileLimitLow: boolean;
  /** The process cannot open a file, because its limit was lowered or something else has taken the reserve. */
  readonly isOutOfFiles: boolean;
}

export const RAISE_FILE_LIMIT =
  'Raise the hard limit of open files to 65536 (ulimit -n, LimitNOFILE= or docker run --ulimit nofile=).';

export const refusalCondition = (port: LimitedPort, { isFileLimitLow, openFilesMax }: ConnectionHealth): Condition => {
  const limit = isFileLimitLow ? `its limit of ${openFilesMax} open files` : 'the connection limit';
  const check =
    port === 'rpc' || port === 'http'
      ? 'Check for a client that leaks connections, or opens one for each request.'
      : 'Check what connects to that port, which only other nodes should reach.';
  return {
    code: 'CONNECTIONS_REFUSED',
    subject: port,
    isCritical: false,
    message: `This node refuses new connections on ${port}-addr, to stay within ${limit}.`,
    advice: isFileLimitLow ? `${RAISE_FILE_LIMIT} ${check}` : check,
  };
};

const OUT_OF_FILES: Condition = {
  code: 'CONNECTIONS_REFUSED',
  subject: '',
  isCritical: true,
  message: 'This node has run out of open files. It refuses all new connections, and writes may fail.',
  advice: RAISE_FILE_LIMIT,
};

export const connectionConditions = ({
  connections,
}: {
  readonly connections?: ConnectionHealth | undefined;
}): Condition[] => {
  if (connections === undefined) return [];
  return connections.isOutOfFiles
    ? [OUT_OF_FILES]
    : connections.refusing.map((port) => refusalCondition(port, connections));
};
