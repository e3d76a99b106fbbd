// Makes the byte limits of the replication path adjustable in the simulator's bundle. A follower must be hundreds of
// megabytes behind to reach the real limits; with all of them divided by one factor, a few megabytes do the same.
import { readdirSync, readFileSync } from 'node:fs';
import type { Patch } from '../../../../nori-raft/test/mutants/build.js';

/** Paths of patches are relative to this directory. */
const RAFT_PACKAGE = new URL('../../../../nori-raft/', import.meta.url);
/** Searched recursively. scaled-sizes.test.ts checks that no limit is missed. */
const DIRECTORIES = [
  'src/',
  '../norikv-server/src/adapters/raft/',
  ...['contention', 'proposals', 'state-machine', 'store'].map((folder) => `../norikv-server/src/core/${folder}/`),
];
const KEY_QUEUE = '../norikv-server/src/core/contention/locked-key-queue.ts';
/** The limits of the log's files are not part of the replication path, and the server does not use RaftNode. */
const EXCLUDED = /^src\/(wal-storage|node)\//;
/** A top-level constant given in MiB, or as 256 or 512 KiB. Smaller sizes belong to formats and buffers. */
const SIZE = /(?:\d+ \* )?(?:MIB(?: \/ \d+)?|2 \*\* 20|(?:256|512|1024) \* 1024)/;
const LIMIT = new RegExp(`^(export )?const (\\w*(?:BYTES|RATE)\\w*|MIB) = ${SIZE.source};$`, 'gm');

const adjustable = (file: string): Patch[] =>
  [...readFileSync(new URL(file, RAFT_PACKAGE), 'utf8').matchAll(LIMIT)].map(([, exported = '', name]) => ({
    file,
    find: `${exported}const ${name} = `,
    replace:
      `(globalThis.NORI_SIZE_SETTERS ??= []).push((divisor) => { ${name} = ${name}_FULL / divisor; });` +
      `${exported}let ${name}; const ${name}_FULL = ${name} = `,
  }));

/** For a limit from the server's table, which `find` ends with. */
const divided = (file: string, find: string): Patch => ({
  file: `../norikv-server/src/${file}.ts`,
  find,
  replace: `${find} / globalThis.NORI_SIZE_DIVISOR`,
});

/** Turns each limit into a variable that limits.ts sets before a seed runs. */
export const sizePatches = (): Patch[] => [
  {
    file: 'src/multi/multi-options.ts',
    find: 'snapshotChunkBytes ?? 256 * 1024',
    replace: 'snapshotChunkBytes ?? MIB / 4',
  },
  { file: 'src/wal-storage/options.ts', find: 'options.keptBytesMax ??', replace: 'globalThis.NORI_KEPT_BYTES ??' },
  { file: 'src/multi/multi-options.ts', find: 'options.unappliedBytesMax ?? 64 * MIB', replace: '64 * MIB' },
  { file: KEY_QUEUE, find: 'bytes > keyWaiterBytes', replace: 'bytes > keyWaiterBytes / sizeDivisor' },
  {
    file: KEY_QUEUE,
    find: 'export const KEY_WAITERS_MAX',
    replace:
      'let sizeDivisor = 1; (globalThis.NORI_SIZE_SETTERS ??= []).push((divisor) => { sizeDivisor = divisor; });' +
      'export const KEY_WAITERS_MAX',
  },
  divided('adapters/raft/in-flight-budget', 'this.#limits.proposedBytes'),
  divided('adapters/raft/in-flight-budget', 'this.#limits.proposalPoolBytes'),
  divided('core/proposals/group-queues', 'return this.#bytes > this.#limits.queuedWriteBytes'),
  divided('core/proposals/group-queues', 'isByBytes = this.#bytes > this.#limits.queuedWriteBytes'),
  ...adjustable('../norikv-server/src/core/expiry/expiry-reclaimer.ts'),
  ...DIRECTORIES.flatMap((directory) =>
    readdirSync(new URL(directory, RAFT_PACKAGE), { recursive: true, encoding: 'utf8' })
      .map((name) => directory + name.replaceAll('\\', '/'))
      .filter((file) => file.endsWith('.ts') && !EXCLUDED.test(file))
      .flatMap(adjustable),
  ),
];
