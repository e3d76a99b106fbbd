import type { MemberTable } from '../members.js';
import type { NodeDirectory } from '../storage/node-directory.js';
import type { PeerReport } from './peer-network.js';

/** The `applyVersion` that each member has last announced. It is stored, because a member may be down at a restart. */
export class MemberVersions {
  readonly #directory: NodeDirectory;
  readonly #own: number;
  #versions: Map<string, number>;

  constructor(directory: NodeDirectory, own: number) {
    this.#directory = directory;
    this.#own = own;
    this.#versions = new Map(directory.identity?.applyVersions);
  }

  /** 0 for a member that this node has never heard from. */
  of(incarnation: string): number {
    return incarnation === this.#directory.log.incarnation ? this.#own : (this.#versions.get(incarnation) ?? 0);
  }

  onReport({ incarnation, machine }: PeerReport, { members }: MemberTable): void {
    const version = machine?.applyVersion ?? 0;
    const isMember = (each: string): boolean => members.some((member) => member.incarnation === each);
    if (version === this.of(incarnation) || !isMember(incarnation)) return;
    const applyVersions = [...this.#versions.set(incarnation, version)].filter(([each]) => isMember(each));
    this.#versions = new Map(applyVersions);
    this.#directory.updateIdentity({ applyVersions }).catch(() => {});
  }
}
