import { setTimeout as sleep } from 'node:timers/promises';
import { environmentOf, listProcesses, type ProcessEntry } from './process-table.js';

/** Lists the IDs of the `norikv lock` runs that a process descends from. */
export const RUNS_VARIABLE = 'NORIKV_LOCK_RUNS';

const POLL_MS = 20;
/** How long a process may take to end after SIGKILL. */
const KILL_WAIT_MS = 2000;

const send = (pid: number, signal: NodeJS.Signals): void => {
  try {
    process.kill(pid, signal);
  } catch {
    // It has ended, or it is another user's and will be reported as a survivor.
  }
};

/**
 * A command and its descendants.
 *
 * A process group cannot define them: Node.js creates one only with a new session, which has no terminal, and programs
 * such as `timeout` leave their group. A member is therefore the child of a member, or a process that has inherited the
 * run's ID. The latter finds those whose parent has ended.
 */
export class ProcessTree {
  readonly #runId: string;
  readonly #rootStart: number;
  /** The start of each process that has been a member, by its ID. */
  readonly #known = new Map<number, number>();

  /** @param root undefined if the command has already ended */
  constructor(runId: string, root: ProcessEntry | undefined) {
    this.#runId = runId;
    this.#rootStart = root?.start ?? 0;
    if (root !== undefined) this.#known.set(root.pid, root.start);
  }

  /** Sends SIGTERM, and SIGKILL after `killAfterMs`. Returns the IDs of the processes that survive both. */
  async stop(killAfterMs: number): Promise<number[]> {
    const killAtMs = performance.now() + killAfterMs;
    this.terminate();
    await this.untilEnded(killAtMs - performance.now());
    // Repeated, because a member may fork between the listing and the signal.
    for (const endMs = performance.now() + KILL_WAIT_MS; ; await sleep(POLL_MS)) {
      const members = this.#members();
      if (members.length === 0 || performance.now() > endMs) return members.map(({ pid }) => pid);
      for (const { pid } of members) send(pid, 'SIGKILL');
    }
  }

  /** Sends SIGTERM to the members outside `exceptGroup`, and resumes them so that they can handle it. */
  terminate(exceptGroup?: number): void {
    for (const { pid, group } of this.#members()) {
      if (group !== exceptGroup) send(pid, 'SIGTERM');
      send(pid, 'SIGCONT');
    }
  }

  async untilEnded(timeoutMs: number): Promise<void> {
    const endMs = performance.now() + timeoutMs;
    while (performance.now() < endMs && this.#members().length > 0) {
      await sleep(Math.max(0, Math.min(POLL_MS, endMs - performance.now())));
    }
  }

  /** Oldest first, so that a shell gets its signal before it sees its child end and starts the next. */
  #members(): ProcessEntry[] {
    const candidates = listProcesses().filter(({ start }) => start >= this.#rootStart);
    const members = new Set(candidates.filter(({ pid, start }) => this.#known.get(pid) === start || this.#hasId(pid)));
    for (const { pid, start } of members) {
      this.#known.set(pid, start);
      for (const candidate of candidates) if (candidate.parent === pid) members.add(candidate);
    }
    return [...members].sort((a, b) => a.start - b.start || a.pid - b.pid);
  }

  #hasId(pid: number): boolean {
    return environmentOf(pid).some((pair) => pair.startsWith(`${RUNS_VARIABLE}=`) && pair.includes(this.#runId));
  }
}
