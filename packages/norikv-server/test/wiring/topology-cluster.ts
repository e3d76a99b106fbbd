// A virtual cluster with zones, whose replication factor and leader zones change.
import { expect, onTestFinished } from 'vitest';
import { isReady, VirtualCluster } from './virtual-cluster.js';

export const KEYS = Array.from({ length: 100 }, (_, i) => `k${i}`);

export class TopologyCluster extends VirtualCluster {
  #zones = [];

  /** @param zones a letter for each node, or `-` for none. The first `size` nodes start, and get data */
  static async open(zones: string, groups: number, { size = zones.length, options = {}, ...config } = {}) {
    const cluster = new TopologyCluster(size, groups, config);
    onTestFinished(() => cluster.close());
    cluster.#zones = [...zones];
    const ids = Array.from({ length: size }, (_, i) => `n${i + 1}`);
    await cluster.bootstrap(Object.fromEntries(ids.map((id) => [id, cluster.#optionsOf(id, options[id])])));
    await cluster.put('n1', KEYS);
    return cluster;
  }

  #optionsOf(id, { config, ...options } = {}) {
    const zone = this.#zones[Number(id.slice(1)) - 1];
    return { ...options, config: { ...(zone !== '-' && { zone }), ...config } };
  }

  /** Starts a new node, or one that was killed. */
  async launch(id, options = {}) {
    const disk = this.nodes[id]?.kill();
    const node = this.start(
      id,
      this.#optionsOf(id, { disk, ...(disk === undefined && { config: { expect: 1 } }), ...options }),
    );
    await this.until(() => isReady(node));
  }

  get running() {
    return Object.keys(this.nodes).filter((id) => this.nodes[id].isRunning && !this.frozen.has(id));
  }

  frozen = new Set();

  freeze(...ids) {
    for (const id of ids) {
      this.frozen.add(id);
      this.nodes[id].freeze();
    }
  }

  kill(...ids) {
    for (const id of ids) this.nodes[id].kill();
  }

  run(ms) {
    return this.clock.advanceAsync(ms);
  }

  get state() {
    return this.nodes[this.running[0]].parts.cluster.meta.state;
  }

  /** The nodes of each group's replicas, sorted. */
  get layout() {
    return this.state.groups.map(({ replicas }) => replicas.map(({ nodeId }) => nodeId).sort());
  }

  /** By group index. Undefined for a group without a leader. */
  get leaders() {
    const leads = (id, group) => this.nodes[id].parts?.opened?.log.leaderTerm(group) !== undefined;
    return [...this.state.groupIds()].map((group) => this.running.find((id) => leads(id, group)));
  }

  get terms() {
    return this.leaders.map((id, at) => this.nodes[id]?.parts.opened.log.leaderTerm(at + 1));
  }

  change(change, id = this.running[0]) {
    return this.settle(this.nodes[id].service.changeTopology(change));
  }

  topology() {
    return this.settle(this.nodes[this.running[0]].service.topology());
  }

  async untilSettled() {
    const untilMs = this.clock.monotonic() + 120_000;
    for (; this.clock.monotonic() < untilMs; await this.run(200)) {
      const status = await this.topology();
      if (status.settledGroups === status.groups) return status;
    }
    expect.fail(`The groups have not settled: ${this.layout.join(' ')}`);
  }

  async setReplicas(replicationFactor) {
    await this.change({ replicationFactor });
    return this.untilSettled();
  }

  /** Of all running nodes, as lines. */
  get problems() {
    const problems = this.running.flatMap((id) => this.nodes[id].service.status().problems);
    return problems.map(({ code, message, advice }) => `${code} ${message} ${advice}`).join('\n');
  }

  /** Of each running node. */
  metric(name) {
    return this.running.map((id) => this.nodes[id].registry.read(name).series[0].value);
  }
}
