import { type ChildProcessByStdio, spawn } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import type { ProcessEntry } from './process-table.js';

/** Renewals leave the key two thirds of its TTL, so a command that is stopped after half of it ends in time. */
const SILENCE_SHARE = 0.5;
const HEARTBEAT_SHARE = 0.05;

/**
 * A process that stops the command if `norikv lock` is killed or suspended. It has its own session, which job control
 * does not reach. `watchdog-main.ts` is its program.
 */
export class Watchdog {
  /** Why the command must not continue: the watchdog is stopping it, or can no longer do so. */
  alarm: string | undefined;
  /** Resolves when the watchdog has ended, and `alarm` is final. */
  readonly ended: Promise<void>;
  readonly #process: ChildProcessByStdio<Writable, Readable, null>;
  readonly #heartbeats: NodeJS.Timeout;

  constructor(runId: string, ttlMs: number, killAfterMs: number) {
    const silenceMs = Math.round(ttlMs * SILENCE_SHARE);
    const program = fileURLToPath(new URL('lock-watchdog.js', import.meta.url));
    this.#process = spawn(process.execPath, [program, runId, String(silenceMs), String(killAfterMs)], {
      detached: true,
      env: { ...process.env, NODE_OPTIONS: undefined },
      stdio: ['pipe', 'pipe', 'ignore'],
    });
    this.#process.on('error', (error) => {
      this.alarm ??= `The lock was given up: its watchdog process failed (${error.message})`;
    });
    this.#process.stdin.on('error', () => undefined);
    this.#process.stdout.on('data', () => {
      this.alarm ??= `The lock was given up: norikv was suspended for more than ${silenceMs} ms`;
    });
    this.ended = new Promise((resolve) => {
      this.#process.on('close', () => {
        if (!this.#process.killed) this.alarm ??= 'The lock was given up: its watchdog process has ended';
        resolve();
      });
    });
    this.#heartbeats = setInterval(() => this.#process.stdin.write('\n'), ttlMs * HEARTBEAT_SHARE);
  }

  guard(command: ProcessEntry): void {
    this.#process.stdin.write(`${JSON.stringify(command)}\n`);
  }

  dismiss(): Promise<void> {
    clearInterval(this.#heartbeats);
    if (this.#process.pid !== undefined) this.#process.kill('SIGKILL');
    return this.ended;
  }
}
