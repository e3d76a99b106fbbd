import { RaftError } from '../../errors.js';
import type { Contradiction, NodeDirectory } from '../storage/node-directory.js';

/** What the comparison with one other voter has shown. */
export interface Opinion {
  readonly contradiction: Contradiction | undefined;
  /** The comparison has reached the command of {@link Outvoting.verdict}, and found it equal. */
  readonly confirms: boolean;
}

/**
 * Whether a majority of the voters contradicts this member, which must then give out nothing of its state.
 *
 * The verdict is stored, and a lack of contradiction does not end it: a restart of either side forgets the comparison.
 * It ends when this member is part of a majority that agrees on the contradicted command, or gets another state by a
 * rewind or from the leader.
 */
export class Outvoting {
  #verdict: Contradiction | undefined;
  readonly #directory: NodeDirectory;
  readonly #warn: (message: string) => void;

  constructor(directory: NodeDirectory, hasLocalResults: boolean, warn: (message: string) => void) {
    this.#directory = directory;
    this.#warn = warn;
    this.#verdict = directory.identity?.outvoted ?? undefined;
    if (hasLocalResults && this.#verdict?.subject === 'result') this.clear();
  }

  get verdict(): Contradiction | undefined {
    return this.#verdict;
  }

  get problem(): string | undefined {
    if (this.#verdict === undefined) return undefined;
    const { subject, command } = this.#verdict;
    const local = subject === 'result' ? ' If results differ on purpose, set machine.hasLocalResults.' : '';
    return (
      `This node is outvoted: a majority of the members has another ${subject} at command ${command}. It serves no ` +
      `reads or results until it agrees with a majority. Rewind or replace the members that have run wrong code.${local}`
    );
  }

  /** The error for a call that would give out state or results. */
  refusal(): RaftError | undefined {
    const { problem } = this;
    return problem === undefined ? undefined : new RaftError('RAFT_OUTVOTED', problem);
  }

  /** @param opinions of the other voters, as far as they are known */
  count(opinions: readonly Opinion[], voters: number, isVoter: boolean): void {
    const opposed = opinions.flatMap(({ contradiction }) => contradiction ?? []);
    if (this.#verdict !== undefined) {
      const agreeing = opinions.filter(({ contradiction, confirms }) => contradiction === undefined && confirms);
      if (2 * (agreeing.length + Number(isVoter)) > voters) this.clear();
    } else if (opposed.length > 0 && 2 * opposed.length > voters) {
      this.#store(opposed.reduce((first, each) => (each.command < first.command ? each : first)));
      this.#warn(this.problem!);
    }
  }

  clear(): void {
    if (this.#verdict !== undefined) this.#store(undefined);
  }

  #store(verdict: Contradiction | undefined): void {
    this.#verdict = verdict;
    this.#directory.updateIdentity({ outvoted: verdict ?? null }).catch(() => {});
  }
}
