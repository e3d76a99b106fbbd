/**
 * Exit codes of the norikv command. `needsHelp`: an operator must act before the node is restarted. `denied`: a node
 * refused the command for its token, or for want of TLS. `diverged` and `incomplete` are verdicts of `check`, and the
 * latter also of `compact` and `export`. `rejected`: a condition of a write or the range of a counter does not
 * hold, or `init` finds a cluster. `compacted`: a watch cannot resume, or a snapshot has ended. The rest belong to `lock`, which shares the last
 * two with shells.
 */
export const EXIT = {
  done: 0,
  failed: 1,
  usage: 2,
  notFound: 3,
  needsHelp: 4,
  denied: 5,
  diverged: 6,
  incomplete: 7,
  rejected: 8,
  compacted: 9,
  lockHeld: 10,
  lockLost: 11,
  commandNotExecutable: 126,
  commandNotFound: 127,
} as const;

/** One of {@link EXIT}. */
export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

const ERROR_EXIT: ReadonlyMap<string, ExitCode> = new Map<string, ExitCode>([
  ['UNAUTHENTICATED', EXIT.denied],
  ['PERMISSION_DENIED', EXIT.denied],
  ['TXN_REJECTED', EXIT.rejected],
  ['VERSION_MISMATCH', EXIT.rejected],
  ['OUT_OF_RANGE', EXIT.rejected],
  ['COMPACTED', EXIT.compacted],
]);

export const exitOfCode = (code: string): ExitCode => ERROR_EXIT.get(code) ?? EXIT.failed;

/** Ends a command with an exit code and the line `norikv: CODE: message`. */
export class CommandFailure extends Error {
  override readonly name = 'CommandFailure';

  constructor(
    readonly code: string,
    message: string,
    readonly exitCode: ExitCode = exitOfCode(code),
  ) {
    super(message);
  }
}
