// The files of a golden data directory that hold no user data: scan indexes, time anchors, and the records of the last
// backup and check. A node serves even if it cannot read them, so only its metrics and its log show that it could.
import { until } from 'nori-testkit';
import { expect } from 'vitest';
import { norikv } from '../cli/norikv.js';
import { reportBackup } from './requests.js';

/** One value for each worker. */
const metric = async ({ http }, name) => {
  const lines = (await (await fetch(`${http}/metrics`)).text()).split('\n');
  return lines.filter((line) => line.split(/[ {]/)[0] === name).map((line) => Number(line.split(' ').at(-1)));
};

const recordedTimes = async (node) => {
  const names = ['norikv_last_backup_timestamp_seconds', 'norikv_last_check_timestamp_seconds'];
  return Promise.all(names.map(async (name) => Math.max(0, ...(await metric(node, name)))));
};

/** Returns the times of the backup and of the check, in seconds, and whether the node stores that as a pass. */
export const writeSideFiles = async (node) => {
  await reportBackup(node);
  const { code, stderr } = await norikv(['check', '--endpoints', node.rpc]);
  expect(code, stderr).toBe(0);
  await until(async () => !(await recordedTimes(node)).includes(0), { timeoutMs: 30_000, intervalMs: 200 });
  return [
    ...(await recordedTimes(node)),
    /of all groups last passed/.test(await (await fetch(`${node.http}/metrics`)).text()),
  ];
};

/** Call it after a scan, which opens the scan indexes. */
export const checkSideFiles = async (node, [backedUpAt, checkedAt, hasPassed]) => {
  // Releases up to 0.8.0 have stored the time of any comparison, which does not show that a check has passed.
  expect(await recordedTimes(node)).toEqual([backedUpAt, hasPassed ? checkedAt : 0]);
  expect(node.log).not.toContain('last consistency check');
  expect(Math.max(...(await metric(node, 'norikv_lsm_key_files')))).toBeGreaterThan(0);
  expect(Math.max(0, ...(await metric(node, 'norikv_lsm_key_files_discarded_total')))).toBe(0);
  expect(node.log).not.toContain('time-anchors');
};
