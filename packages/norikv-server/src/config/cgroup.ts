// Reads the limits of this process's cgroups. The limit of every ancestor applies too, such as a systemd slice's.
// biome-ignore lint/style/noRestrictedImports: only the default of an injected reader
import { readFileSync } from 'node:fs';
import { posix } from 'node:path';

export type ReadText = (path: string) => string;

export const readOrEmpty: ReadText = (path) => {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
};

const withAncestors = (group: string): string[] =>
  group === '/' ? [group] : [group, ...withAncestors(posix.dirname(group))];

/** The directories that may hold a limit of `controller`, in cgroup v2 and v1. */
export const cgroupDirs = (controller: 'cpu' | 'memory' | 'pids', read: ReadText): string[] => {
  const memberships = [...read('/proc/self/cgroup').matchAll(/^\d+:([^:\n]*):(\/.*)$/gm)];
  return ['', controller].flatMap((hierarchy) => {
    const own = memberships.find(([, names]) => names!.split(',').includes(hierarchy))?.[2] ?? '/';
    return withAncestors(own).map((group) => posix.resolve('/sys/fs/cgroup', hierarchy, `.${group}`));
  });
};

/** Ignores the ways of saying that there is no limit: nothing, `max`, 0 and -1. Infinite if none remains. */
export const lowestLimit = (limits: readonly (string | number | undefined)[]): number =>
  Math.min(...limits.map(Number).filter((limit) => limit > 0));
