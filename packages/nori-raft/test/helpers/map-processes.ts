// The replicated map of MULTI-RAFT.md on three processes.
import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { freePorts, sleep } from 'nori-testkit';
import { expect } from 'vitest';

const SOURCE = fileURLToPath(new URL('../readme-map.mjs', import.meta.url));

export class MapProcesses {
  readonly #script: string;
  readonly #dir: string;
  readonly #httpPort: number;
  readonly #env: NodeJS.ProcessEnv;
  readonly #running = new Map<number, ChildProcess>();
  /** The node that sent the last response, after redirects. For a write, this is the leader. */
  lastResponder = 0;

  private constructor(script: string, dir: string, httpPort: number, env: NodeJS.ProcessEnv) {
    this.#script = script;
    this.#dir = dir;
    this.#httpPort = httpPort;
    this.#env = env;
  }

  /** Writes the program to `script`, changing only its ports. It runs in `dir`. */
  static async prepare(script: string, dir: string, env: NodeJS.ProcessEnv = process.env): Promise<MapProcesses> {
    const source = readFileSync(SOURCE, 'utf8');
    const [peerPort, httpPort] = [await freeBasePort(), await freeBasePort()];
    const placed = source.replace('[7000, 9000]', `[${peerPort}, ${httpPort}]`);
    expect(placed).not.toBe(source);
    writeFileSync(script, placed);
    return new MapProcesses(script, dir, httpPort, env);
  }

  async start(number: number): Promise<void> {
    const child = spawn(process.execPath, [this.#script, String(number)], {
      ...{ cwd: this.#dir, env: this.#env, stdio: ['ignore', 'pipe', 'pipe'] },
    });
    this.#running.set(number, child);
    await new Promise<void>((resolve, reject) => {
      let output = '';
      const take = (chunk: unknown) => {
        output += String(chunk);
        if (output.includes(' at http://')) resolve();
      };
      child.stdout!.on('data', take);
      child.stderr!.on('data', take);
      child.once('exit', () => reject(new Error(`Node ${number} ended: ${output}`)));
    });
  }

  async kill(number: number): Promise<void> {
    const child = this.#running.get(number)!;
    this.#running.delete(number);
    const exited = new Promise((resolve) => child.once('exit', resolve));
    child.kill('SIGKILL');
    await exited;
  }

  async killAll(): Promise<void> {
    await Promise.all([...this.#running.keys()].map((number) => this.kill(number)));
  }

  /** Retries until a node responds, because there may briefly be no leader. */
  async ask(number: number, key: string, value?: string): Promise<string> {
    for (let attempt = 0; ; attempt++) {
      try {
        const options = value === undefined ? {} : { method: 'PUT', body: value };
        const response = await fetch(`http://127.0.0.1:${this.#httpPort + number}/${key}`, options);
        const text = (await response.text()).trim();
        this.lastResponder = Number(new URL(response.url).port) - this.#httpPort;
        if (response.ok) return text;
        if (attempt === 200) throw new Error(text);
      } catch (error) {
        if (attempt === 200) throw error;
      }
      await sleep(50);
    }
  }
}

/** Returns p such that p + 1 to p + 3 are free. */
const freeBasePort = async (): Promise<number> => (await freePorts(3, { consecutive: true }))[0]! - 1;
