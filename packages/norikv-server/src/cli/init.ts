// norikv init: creates a cluster, once.
import { setTimeout as sleep } from 'node:timers/promises';
import { Command } from 'commander';
import type { StatusResponse } from 'norikv-protocol';
import { toHex } from '../domain/codec/hex.js';
import { callAdmin } from './admin.js';
import { parseInteger } from './arguments.js';
import { isCredentialFailure } from './connection.js';
import { CommandFailure, EXIT } from './failure.js';
import { writeError, writeResult } from './output.js';
import { type SessionOptions, sessionOptions } from './session.js';

const WAIT_S_MAX = 3_600;
const RETRY_MS = 100;

export const initCommand = (): Command =>
  new Command('init')
    .description('Create a cluster from the empty nodes that wait for it (exit code 8 if a cluster exists)')
    .option('--wait-s <N>', 'how long to wait for all initial members', '30')
    .action(async (flags: { readonly waitS: string }, command: Command) => {
      const session = sessionOptions(command);
      const waitMs = 1000 * parseInteger('--wait-s', flags.waitS, 1, WAIT_S_MAX);
      const clusterId = await initCluster(session, waitMs);
      const unready = await untilReady(session, waitMs);
      if (unready.length > 0) writeError(`WARNING: Not ready yet: ${unready.join(', ')}. See \`norikv status\`.`);
      await writeResult(session.output, {
        json: { clusterId },
        table: { CLUSTER: clusterId },
        plain: `OK created cluster ${clusterId}`,
      });
    });

/**
 * Asks the first endpoint that responds to create the cluster, unless one of them has a cluster.
 * @returns the cluster's ID
 * @throws CommandFailure
 */
export const initCluster = async (session: SessionOptions, waitMs: number, signal?: AbortSignal): Promise<string> => {
  const endMs = performance.now() + waitMs;
  const endpoint = await waitingEndpoint(session, endMs, signal);
  // Whole seconds, because the node's error quotes the time.
  const leftMs = 1000 * Math.max(1, Math.ceil((endMs - performance.now()) / 1000));
  const options = { timeoutMs: leftMs + session.timeoutMs, ...(signal && { signal }) };
  try {
    return toHex((await callAdmin(session, endpoint, (admin) => admin.init({ waitMs: leftMs }, options))).clusterId);
  } catch (error) {
    if (!(error instanceof CommandFailure) || error.exitCode !== EXIT.failed) throw error;
    if (error.code === 'ALREADY_EXISTS') throw clusterExists(`${endpoint}: ${error.message}`);
    if (error.code === 'UNIMPLEMENTED') {
      const why = `${endpoint} runs a release up to 0.8.0, whose nodes create their cluster without this command.`;
      throw new CommandFailure(error.code, why);
    }
    const advice = error.code === 'DEADLINE_EXCEEDED' ? '' : ' It is safe to run `norikv init` again.';
    throw new CommandFailure(error.code, `${endpoint}: ${error.message.replace(/\.?$/, '.')}${advice}`);
  }
};

const statusOf = (session: SessionOptions, endpoint: string): Promise<StatusResponse> =>
  callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs: session.timeoutMs }));

/** Lets the caller's next command find a serving cluster. Returns the endpoints that respond, but are not ready. */
const untilReady = async (session: SessionOptions, waitMs: number): Promise<string[]> => {
  for (const endMs = performance.now() + waitMs; ; await sleep(RETRY_MS)) {
    const statuses = await Promise.all(session.endpoints.map((each) => statusOf(session, each).catch(() => undefined)));
    const unready = session.endpoints.filter((_, at) => statuses[at]?.ready === false);
    if (unready.length === 0 || performance.now() >= endMs) return unready;
  }
};

const clusterExists = (message: string): CommandFailure => new CommandFailure('ALREADY_EXISTS', message, EXIT.rejected);

/** Nodes that were started a moment ago do not listen yet, so this retries until `endMs`. */
const waitingEndpoint = async (session: SessionOptions, endMs: number, signal?: AbortSignal): Promise<string> => {
  const { endpoints } = session;
  for (; ; await sleep(RETRY_MS, undefined, { signal })) {
    const results = await Promise.allSettled(endpoints.map((endpoint) => statusOf(session, endpoint)));
    for (const [at, result] of results.entries()) {
      if (result.status === 'rejected' || result.value.clusterId.length === 0) continue;
      throw clusterExists(
        `A cluster exists already: node ${result.value.nodeId} at ${endpoints[at]} belongs to cluster ` +
          `${toHex(result.value.clusterId)}. No cluster was created.`,
      );
    }
    const failures: Error[] = results.flatMap((result) => (result.status === 'rejected' ? result.reason : []));
    // A node that refuses the credentials may have a cluster.
    const refusal = failures.find(isCredentialFailure);
    if (refusal !== undefined) throw refusal;
    const waiting = results.findIndex(({ status }) => status === 'fulfilled');
    if (waiting >= 0) return endpoints[waiting]!;
    if (performance.now() < endMs) continue;
    throw new CommandFailure('UNAVAILABLE', `No cluster was created. ${endpoints[0]}: ${failures[0]!.message}`);
  }
};
