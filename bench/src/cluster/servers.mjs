// Manages server processes: starts them, keeps the tail of their stderr for error messages, and kills them on exit.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import http from 'node:http';
import https from 'node:https';
import { text as textOf } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { freePort } from 'nori-testkit';

const WORDS_MAX = 2000;
const POLL_MS = 100;
const ANSWER_TIMEOUT_MS = 5000;
/** Generous, because elections and connections are slow on a loaded machine. */
const PATIENCE_MS = 60_000;

const running = new Set();

/** Kills all servers and generators. */
export const stopServers = () => {
  for (const child of running) child.kill('SIGKILL');
  running.clear();
};

process.once('exit', stopServers);

/**
 * Starts a child process that is killed when this process exits.
 * @returns `{ name, child, pid, lastWords(), hasEnded(), end(signal) }`
 */
export const startProcess = (name, command, args, options = {}) => {
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'], ...options });
  let words = '';
  let isOver = false;
  running.add(child);
  child.stderr.setEncoding('utf8').on('data', (text) => {
    words = (words + text).slice(-WORDS_MAX);
  });
  const over = new Promise((resolve) => {
    child.once('close', resolve).once('error', (error) => {
      words += error.message;
      resolve();
    });
  }).then(() => {
    isOver = true;
    running.delete(child);
  });
  return {
    name,
    child,
    pid: child.pid,
    over,
    lastWords: () => words.trim(),
    hasEnded: () => isOver,
    end: async (signal = 'SIGKILL') => {
      if (!isOver) child.kill(signal);
      await over;
    },
  };
};

/** Throws if a server has exited unexpectedly, which would invalidate the result. */
export const assertAlive = (servers) => {
  for (const server of servers) {
    if (server.hasEnded()) throw new Error(`${server.name} exited unexpectedly: ${server.lastWords() || 'no output'}`);
  }
};

/** Polls until `holds` resolves to true. A rejection counts as false. */
export const until = async (what, servers, holds) => {
  const endMs = performance.now() + PATIENCE_MS;
  for (;;) {
    assertAlive(servers);
    if (await Promise.resolve(holds()).catch(() => false)) return;
    if (performance.now() > endMs) throw new Error(`timed out waiting until ${what}`);
    await sleep(POLL_MS);
  }
};

/** Returns `count` distinct loopback ports that are free for TCP and UDP, and that no outgoing connection will take. */
export const freePorts = (count) => Promise.all(Array.from({ length: count }, () => freePort()));

/** @type {(url: string, options: https.RequestOptions, body?: string) => Promise<{ status: number, body: string }>} */
export const requestText = async (url, options, body) => {
  const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
  const request = (url.startsWith('https:') ? https : http)
    .request(url, { agent: false, signal, ...options })
    .end(body);
  // A later failure also ends the response, which reports it.
  request.on('error', () => {});
  const [response] = await once(request, 'response');
  return { status: response.statusCode, body: await textOf(response) };
};
