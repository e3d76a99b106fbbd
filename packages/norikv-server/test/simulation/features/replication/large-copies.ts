// Scenarios in which the log outgrows its limits during a snapshot of 30 s. Sizes are scaled as in slow-follower.ts.
const KIB = 1024;
const LARGE_KEYS = Array.from({ length: 200 }, (_, i) => `{large}${i}`);

const pacing = (sim) => sim.nodes.filter((node) => node.isUp && node.metric('kv_pacing_peers') > 0);
const overruns = (sim) =>
  Math.max(0, ...sim.nodes.flatMap((node) => node.troubledCopies().map((copy) => copy.overruns)));

/** Moves all replicas of one node to a new one. */
const startMove = async ({ sim, load, slow }, bytesPerSecond) => {
  await load.fill(LARGE_KEYS);
  load.start(bytesPerSecond);
  // The pacing floor must not be a share of that burst.
  await sim.pause(4000);
  const move = { target: await sim.join(), isDone: false, pacingMax: 0 };
  sim.background(sim.decommission(slow).then(() => (move.isDone = true)));
  return move;
};

const finishMove = async ({ sim, load, slow }, move) => {
  await sim.eventually(150_000, () => {
    move.isSenderLeaving ||= slow.troubledCopies().length > 0;
    move.pacingMax = Math.max(move.pacingMax, pacing(sim).length);
    return move.isDone ? undefined : `The move has not ended after ${move.target.snapshotsInstalled} snapshots`;
  });
  await checkOneSnapshotEach({ sim, load }, move.target);
};

const checkOneSnapshotEach = async ({ sim, load }, { nodeId, snapshotsInstalled }) => {
  if (snapshotsInstalled > sim.groups) {
    throw new Error(`${nodeId} needed ${snapshotsInstalled} snapshots for ${sim.groups} groups`);
  }
  await load.stop();
  await sim.eventually(20_000, () => (pacing(sim).length > 0 ? 'Writes are still paced after the copy' : undefined));
};

export const LARGE_COPY_SCENARIOS = {
  /** The log grows by more than three times `keptBytesMax`, but fits on the disk. */
  moved: async (stage) => finishMove(stage, await startMove(stage, 11 * KIB)),

  /** The log fits on the disk only if all leaders slow their writes. */
  movedOnSmallDisk: async (stage, rng) => {
    const move = await startMove(stage, rng.range(32, 36) * KIB);
    await finishMove(stage, move);
    // A sender that is leaving soon has no replica that another node leads. The new node may lead nothing yet.
    const leaders = stage.sim.profile.settings.leaderPlacement === 'spread' && !move.isSenderLeaving ? 2 : 1;
    if (move.pacingMax < leaders) throw new Error(`Only ${move.pacingMax} nodes have paced their writes`);
  },

  /** The same for a voter that returns after the log was cut. */
  returnedOnSmallDisk: async (stage, rng) => {
    stage.slow.kill(false);
    await stage.load.fill(LARGE_KEYS);
    stage.load.start(rng.range(32, 36) * KIB);
    await stage.run(10_000);
    await stage.restart(120_000);
    await checkOneSnapshotEach(stage, stage.slow);
  },

  /** One group is written faster than the link to its learner carries. */
  slowLearner: async (stage) => {
    const { sim, load, slow } = stage;
    const keys = LARGE_KEYS.slice(0, 70);
    await load.fill(keys);
    load.start(24 * KIB, keys);
    for (const { nodeId } of sim.nodes) sim.wires.limit(nodeId, 'n4', 16 * KIB);
    const move = { target: await sim.join(), isDone: false, pacingMax: 0 };
    sim.background(sim.decommission(slow).then(() => (move.isDone = true)));
    await finishMove(stage, move);
  },

  /** Even the pacing floor is too fast. The sender must report that, and stop slowing writes in vain. */
  hopeless: async (stage) => {
    const { sim, load } = stage;
    const move = await startMove(stage, 150 * KIB);
    await sim.eventually(120_000, () => (overruns(sim) >= 2 ? undefined : 'No repeated snapshot is reported'));
    const sinceMs = sim.clock.monotonic();
    await sim.pause(20_000);
    const rate = load.bytesPerSecondSince(sinceMs);
    if (rate < 40 * KIB) throw new Error(`Writes stay at ${Math.round(rate)} bytes/s for a copy that cannot end`);
    await load.stop();
    await sim.eventually(120_000, () => (move.isDone ? undefined : 'The move does not end without writes'));
    if (overruns(sim) > 0) throw new Error('A repeated snapshot is still reported after the move');
  },
};
