// Evaluates the alerts on replicas, zones, links and disks with promtool.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';

const RULES = fileURLToPath(new URL('../../../../deploy/prometheus/norikv.rules.yaml', import.meta.url));

/** Series have one sample a minute. Each case lists the alerts that fire at some minutes. */
const CASES: [series: string, values: string, firing: Record<number, string[]>][] = [
  ['norikv_repairs_total', '0x90', { 30: [], 90: [] }],
  // The repair precedes the first scrape, so the counter is never seen to rise.
  ['norikv_repairs_total', '1x90', { 5: ['NoriKVReplicaRepaired'], 70: [] }],
  ['norikv_repairs_total', '1x70 2x20', { 65: [], 80: ['NoriKVReplicaRepaired'] }],
  ['norikv_damaged_replicas{state="waiting"}', '1x40', { 20: [], 35: ['NoriKVRepairStuck'] }],
  ['norikv_damaged_replicas{state="no_copy"}', '1x40', { 35: ['NoriKVNoIntactReplica'] }],
  ['norikv_snapshots_without_room', '1x15 0x9', { 5: [], 12: ['NoriKVSnapshotNoRoom'], 20: [] }],
  ['norikv_split_room_bytes', '600x20 700x20 0x5', { 19: [], 40: ['NoriKVSplitRoomLow'], 45: [] }],
  ['norikv_diverged_replicas', '0 1x5 0x5', { 3: ['NoriKVReplicaDiverged'], 10: [] }],
  ['norikv_scrub_passes_total{result="failed"}', '0+1x60', { 50: ['NoriKVScrubFails'] }],
  ['norikv_cluster_zones_at_risk', '1x40', { 10: [], 35: ['NoriKVZoneAtRisk'] }],
  ['norikv_leaders_unreachable', '0 1x8 0x5', { 1: [], 8: ['NoriKVLeaderUnreachable'], 12: [] }],
  ['norikv_join_stuck', '0 1x8 0x5', { 1: [], 8: ['NoriKVJoinStuck'], 12: [] }],
  ['norikv_udp_blocked_members', '0 2x8 0x5', { 1: [], 8: ['NoriKVUdpBlocked'], 12: [] }],
  ['norikv_disk_stalled_seconds', '0 5+60x8 0x5', { 1: [], 8: ['NoriKVDiskStalled'], 12: [] }],
];

const lacksPromtool = lacking(runs('promtool', '--version'), 'install promtool (Debian: prometheus)');

test.skipIf(lacksPromtool)('alerts fire for faults of replicas, zones, links and disks, and then resolve', () => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-alerts-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const tests = CASES.map(([series, values, firing]) => ({
    interval: '1m',
    input_series: [
      { series, values },
      { series: 'norikv_disk_free_bytes', values: '1000x90' },
    ],
    promql_expr_test: Object.entries(firing).map(([minute, alerts]) => ({
      expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
      eval_time: `${minute}m`,
      exp_samples: alerts.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 })),
    })),
  }));
  const file = join(dir, 'tests.yaml');
  writeFileSync(file, JSON.stringify({ rule_files: [RULES], tests }));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
});
