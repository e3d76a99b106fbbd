// Implements `--cpu-prof` for the tables that run in child processes.
import { describeProfiles } from '../profile.mjs';
import { temporaryPath } from './children.mjs';

/** Runs the measurement once with nori under Node's profiler, and returns the hottest functions. */
export const profileOfNori = async (measurement, plan) => {
  const dir = temporaryPath('profiles');
  await measurement.measure('nori', { ...plan, execArgvOf: () => ['--cpu-prof', `--cpu-prof-dir=${dir}`] });
  return describeProfiles(dir);
};
