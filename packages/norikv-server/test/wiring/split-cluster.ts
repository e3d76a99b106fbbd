// Real nodes in virtual time that begin with one Raft group, and split it.
import { isReady, VirtualCluster, type VirtualNode } from './virtual-cluster.js';

export const NEW_GROUPS = 4;

export class SplitCluster extends VirtualCluster {
  static async start(size: number, options = {}, nodeOptions = {}): Promise<SplitCluster> {
    const cluster = new SplitCluster(size, 1, options);
    await cluster.bootstrap(Object.fromEntries(Array.from({ length: size }, (_, i) => [`n${i + 1}`, nodeOptions])));
    return cluster;
  }

  get running(): VirtualNode[] {
    return Object.values(this.nodes).filter(({ isRunning }) => isRunning);
  }

  splitOf(id = 'n1') {
    return this.nodes[id].parts.cluster.meta.state.split;
  }

  async propose(command, id = 'n1') {
    return (await this.settle(this.nodes[id].parts.cluster.metaClient.propose(command, 20_000))).result;
  }

  begin(groupCount = NEW_GROUPS, id = 'n1') {
    return this.propose({ type: 'begin-split', attempt: this.splitOf(id).attempt, groupCount }, id);
  }

  /** Waits until all running nodes serve the new groups. */
  untilSplit(groupCount = NEW_GROUPS): Promise<void> {
    return this.until(() =>
      this.running.every((node) => node.parts.router?.groupCount === groupCount && isReady(node)),
    );
  }

  async split(groupCount = NEW_GROUPS): Promise<void> {
    await this.begin(groupCount);
    await this.untilSplit(groupCount);
  }
}
