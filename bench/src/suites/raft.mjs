import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../cluster/servers.mjs';
import { fineMilliseconds, mebibytes, milliseconds } from '../figures.mjs';
import { peakResidentMibOf, residentMibOf } from '../process-stats.mjs';
import { freePeers, HASHICORP, leaderOf, startThree, withMembers } from '../raft/members.mjs';
import { inRounds, sum } from '../runner/compare.mjs';
import { costRow, rateRow, versus } from '../runner/rows.mjs';

/**
 * @typedef {import('../runner/rows.mjs').Plan} Plan
 * @typedef {import('../runner/rows.mjs').Workload} Workload
 * @typedef {import('../raft/members.mjs').Start} Start
 */

/** `nori` and `follower` call one cluster of RaftNodes, at its leader and at a follower. */
const variants = ['nori', 'follower', 'multi-raft', ...HASHICORP];
const MEMORY = { floor: 100, goal: 100 };
/** In MiB. A log of steady size varies by one segment. */
const LOG_GROWTH = { floor: 16, goal: 0 };
const LOG_SAMPLE_MS = 50;
const RECORDS_PER_COMMAND = 10_000;
const BURSTS = 8;
const longest = (samples) => Math.max(...samples);

/** @type {(callers: number) => Workload['run']} The rounds share their clusters. */
const commitsOf = (callers) => (plan) =>
  withMembers(plan, async (start) => {
    const clusters = {};
    for (const kind of plan.variants)
      clusters[kind] = kind === 'follower' ? clusters.nori : await startThree(start, kind);
    const load = async (variant, durationMs) => {
      const members = clusters[variant];
      const leader = await leaderOf(members);
      const at = variant === 'follower' ? members.find((member) => member !== leader) : leader;
      const result = await at.ask({ type: 'load', callers, durationMs });
      if ((await leaderOf(members)) !== leader) throw new Error(`the leader of ${variant} changed during a round`);
      return result;
    };
    for (const variant of plan.variants) await load(variant, plan.warmupMs);
    return inRounds(plan, (variant) => load(variant, plan.windowMs));
  });

/** @type {(measure: (start: Start, plan: Plan) => Promise<object>) => Workload['run']} Sizes need no rounds. */
const once = (measure) => async (plan) => ({ nori: [await withMembers(plan, (start) => measure(start, plan))] });

/** @type {(dir: string, names?: RegExp) => number} */
const bytesIn = (dir, names = /./) =>
  sum(
    readdirSync(dir)
      .filter((name) => names.test(name))
      .map((name) => statSync(join(dir, name), { throwIfNoEntry: false })?.size ?? 0),
  );

/** @type {(start: Start, plan: Plan) => Promise<object>} One node writes a snapshot, and sends it to a new member. */
const measureSnapshot = async (start, { megabytes }) => {
  const bytes = megabytes * 1e6;
  const peers = await freePeers(2);
  const sender = await leaderOf([await start('streaming', 'n1', { n1: peers.n1 })]);
  const receiver = await start('streaming', 'n2', peers);
  const [senderIdleMib, receiverIdleMib] = [sender, receiver].map(({ pid }) => residentMibOf(pid));
  await sender.ask({ type: 'propose', command: bytes });
  await until('the snapshot is stored', [sender], async () => {
    await sender.ask({ type: 'load', callers: 1, commands: 1 });
    return bytesIn(sender.dir, /^raft-snapshot-\d+$/) >= bytes;
  });
  const startMs = performance.now();
  await sender.ask({ type: 'add', id: 'n2', address: peers.n2 });
  const restoredBytes = await receiver.ask({ type: 'restoredBytes' });
  if (restoredBytes !== bytes) throw new Error(`the new member restored ${restoredBytes} of ${bytes} bytes`);
  return {
    senderMib: peakResidentMibOf(sender.pid) - senderIdleMib,
    receiverMib: peakResidentMibOf(receiver.pid) - receiverIdleMib,
    transferS: (performance.now() - startMs) / 1000,
  };
};

/** @type {(start: Start, plan: Plan) => Promise<object>} The largest of the three logs counts. */
const measureLog = async (start, plan) => {
  const members = await startThree(start, 'nori');
  const leader = await leaderOf(members);
  const largestMib = () => Math.max(...members.map(({ dir }) => bytesIn(join(dir, 'raft-log')))) / 2 ** 20;
  let peakMib = 0;
  const run = async (commands) => {
    const timer = setInterval(() => (peakMib = Math.max(peakMib, largestMib())), LOG_SAMPLE_MS);
    await leader.ask({ type: 'load', callers: 2048, commands }).finally(() => clearInterval(timer));
    return largestMib();
  };
  const firstMib = await run(plan.commands);
  const lastMib = await run(9 * plan.commands);
  return { firstMib, lastMib, peakMib: Math.max(peakMib, firstMib, lastMib) };
};

/** @type {Workload['run']} One node snapshots a `Map` of small records, once per round. */
const runStall = (plan) =>
  withMembers(plan, async (start) => {
    const node = await leaderOf([await start('records', 'n1', await freePeers(1))]);
    for (let left = plan.records; left > 0; left -= RECORDS_PER_COMMAND) {
      await node.ask({ type: 'propose', command: Math.min(left, RECORDS_PER_COMMAND) });
    }
    await node.ask({ type: 'timeSnapshot' });
    return inRounds(plan, () => node.ask({ type: 'timeSnapshot' }));
  });

/** @type {Workload['run']} A round has several bursts, because one is shorter than the garbage collector's cycle. */
const runBursts = (plan) =>
  withMembers(plan, async (start) => {
    const node = await leaderOf([await start('nori', 'n1', await freePeers(1))]);
    const measure = async (variant) => {
      const request = { type: 'burst', commands: plan.burst, hasSignal: variant === 'nori' };
      let cpuMs = 0;
      for (let i = 0; i < BURSTS; i++) cpuMs += (await node.ask(request)).cpuMs / BURSTS;
      return { cpuMs };
    };
    for (const variant of plan.variants) await measure(variant);
    return inRounds(plan, measure);
  });

/** @type {import('../runner/rows.mjs').Suite} */
export const raft = {
  about: 'RaftNode beside MultiRaft and hashicorp/raft; snapshots, the size of the log, and a shared signal',
  full: {
    rounds: 5,
    warmupMs: 7500,
    windowMs: 1000,
    commandBytes: 100,
    megabytes: 500,
    commands: 500_000,
    records: 600_000,
    burst: 25_000,
  },
  quick: { rounds: 1, warmupMs: 300, windowMs: 300, megabytes: 20, commands: 5000, records: 20_000, burst: 1000 },
  workloads: [
    {
      id: 'commit-64',
      variants,
      run: commitsOf(64),
      rows: [
        ...HASHICORP.map((peer) => rateRow(`commits, 64 callers, beside ${peer}`, versus(peer, 1, 2))),
        rateRow('commits, 64 callers, beside MultiRaft', versus('multi-raft', 0.6, 0.85)),
      ],
    },
    {
      id: 'commit-1',
      variants,
      run: commitsOf(1),
      rows: HASHICORP.map((peer) =>
        costRow(`one caller's median latency, beside ${peer}`, 'p50Ms', fineMilliseconds, versus(peer, 1.5, 1)),
      ),
    },
    {
      id: 'against-64',
      variants: ['nori', 'other'],
      isOptIn: true,
      run: commitsOf(64),
      rows: [rateRow('commits, 64 callers', versus('other', 0.9, 1))],
    },
    {
      id: 'against-1',
      variants: ['nori', 'other'],
      isOptIn: true,
      run: commitsOf(1),
      rows: [costRow("one caller's median latency", 'p50Ms', fineMilliseconds, versus('other', 1.11, 1))],
    },
    {
      id: 'stall',
      isOptIn: true,
      run: runStall,
      rows: [
        costRow('longest event loop stall in a snapshot of small records', 'stallMs', milliseconds, {
          floor: 200,
          goal: 50,
          summarize: longest,
        }),
        costRow('duration of that snapshot', 'snapshotMs', milliseconds),
      ],
    },
    {
      id: 'signal',
      variants: ['nori', 'no-signal'],
      isOptIn: true,
      run: runBursts,
      rows: [
        costRow('CPU for a burst of proposals with one signal', 'cpuMs', milliseconds, versus('no-signal', 1.3, 1)),
      ],
    },
    {
      id: 'snapshot',
      run: once(measureSnapshot),
      rows: [
        costRow('peak additional memory to write and send a snapshot', 'senderMib', mebibytes, MEMORY),
        costRow('peak additional memory to receive and restore it', 'receiverMib', mebibytes, MEMORY),
      ],
    },
    {
      id: 'log',
      run: once(measureLog),
      rows: [
        costRow('log on disk after a tenth of the commands', 'firstMib', mebibytes),
        costRow('after all commands', 'lastMib', mebibytes),
        costRow('its growth', (run) => Math.round(run.lastMib - run.firstMib), mebibytes, LOG_GROWTH),
        costRow('its peak', 'peakMib', mebibytes),
      ],
    },
  ],
};
