// Nodes with small limits, on which users take one unit of a limit after another and keep it.
import { once } from 'node:events';
import http from 'node:http';
import http2 from 'node:http2';
import { systemClock } from 'nori-io';
import { noopMeter } from 'nori-observe';
import { until } from 'nori-testkit';
import { onTestFinished } from 'vitest';
import { SingleOperations } from '../../../src/adapters/requests/single-operation.js';
import { RequestMetrics } from '../../../src/adapters/telemetry/request-metrics.js';
import { Holders } from '../../../src/domain/holders.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { permissions, ROOT_TOKEN, testAccess } from '../../adapters/support/access.js';
import { testAdmission, testLink } from '../../adapters/support/admission.js';
import { startClientPort, startHttpPort } from '../../adapters/support/ports.js';
import { putOf, txnOf } from '../../core/txns.js';
import { VirtualCluster } from '../../wiring/virtual-cluster.js';

export const USERS = ['leaky', 'sloppy', 'shop'];
const ALL_KEYS = permissions([], ['']);

const tokensOf = (users) => ({
  root: ROOT_TOKEN,
  ...Object.fromEntries(USERS.map((name) => [name, users.add(name, ALL_KEYS)])),
});

export const startAdmission = (limits) => {
  const holders = new Holders();
  const admission = testAdmission(systemClock, limits, noopMeter, silentLogger, holders);
  return { admission, holdings: async () => holders.largest() };
};

/** A real port that requires tokens. */
export const startPort = async (name: 'rpc' | 'http', limits) => {
  const { admission, holdings } = startAdmission(limits);
  const security = { mode: 'require', admission };
  const server = await (name === 'rpc'
    ? startClientPort({}, undefined, [], undefined, security)
    : startHttpPort({}, security));
  onTestFinished(() => server.transport.close());
  const tokens = tokensOf(server.users);
  const bearer = (user: string) => ({ authorization: `Bearer ${tokens[user]}` });

  /** Sends a request on a new HTTP/1.1 connection, which stays open. Resolves with the status. */
  const open = async (user: string, path: string, headers = {}): Promise<number> => {
    const agent = new http.Agent({ keepAlive: true });
    onTestFinished(() => agent.destroy());
    const request = http.get(server.url + path, { agent, headers: { ...bearer(user), ...headers } });
    const [response, upgraded] = await Promise.race([once(request, 'response'), once(request, 'upgrade')]);
    upgraded?.on('error', () => {}).resume();
    return response.on('error', () => {}).resume().statusCode;
  };

  const connect = () => {
    const session = http2.connect(server.url).on('error', () => {});
    onTestFinished(() => session.destroy());
    return session;
  };

  /** Sends a put over HTTP/2, which the node never completes. Resolves with whether it has reached the node. */
  const put = async (user: string, session: http2.ClientHttp2Session): Promise<boolean> => {
    const { node } = server;
    node.holding = true;
    const count = node.writes.length;
    let isRefused = false;
    const headers = { ':method': 'POST', ':path': '/norikv.v1.Kv/Put', 'content-type': 'application/grpc' };
    const stream = session.request({ ...headers, ...bearer(user) }).on('error', () => {});
    stream.on('response', () => (isRefused = true)).end(Uint8Array.of(0, 0, 0, 0, 3, 10, 1, 97));
    await until(() => isRefused || node.writes.length > count, { intervalMs: 1 });
    return !isRefused && node.writes.at(-1).sink.holder === user;
  };
  return { ...server, holdings, open, connect, put };
};

const CONNECTED = { aborted: false, addEventListener: () => {} };

/** Three nodes in virtual time. Requests enter at the one that leads neither the group of `low` nor that of `high`. */
export const startCluster = async (limits) => {
  const cluster = new VirtualCluster(3, 2);
  onTestFinished(() => cluster.close());
  await cluster.bootstrap({ n1: { limits }, n2: { limits }, n3: { limits } });
  const nodes = Object.values(cluster.nodes);
  const tagOf = (group: number): string =>
    [...'abcdefgh'].map((c) => `{${c}}`).find((tag) => nodes[0].parts.router.groupOf(Buffer.from(tag)) === group);
  const [low, high] = [tagOf(1), tagOf(2)];
  await cluster.put('n1', [low, high]);
  const [ofLow, ofHigh] = [1, 2].map((group) => nodes.find(({ parts }) => parts.opened.store.leads(group)));
  const entry = nodes.find((node) => node !== ofLow && node !== ofHigh);

  const { access, users } = testAccess(entry.service, { mode: 'require' });
  const tokens = tokensOf(users);
  const callerOf = (user: string) =>
    access.authenticate(tokens[user], { address: '', isTls: true }, { name: 'test', need: 'keys' });
  const operationsOf = (user: string) => {
    const account = entry.admission.open('call', testLink());
    account.holdFor(user);
    return new SingleOperations(entry.forwarder, account, entry.clock, new RequestMetrics(noopMeter));
  };
  const deadline = (): number => entry.clock.monotonic() + 60_000;
  const txn = (user: string, parts, more = {}, identity = undefined) =>
    operationsOf(user).txn({ ...txnOf(parts), ...more }, identity, deadline(), CONNECTED);
  const put = (user: string, key: string, value = '', identity = undefined) =>
    operationsOf(user).write({ ...putOf(key, value), identity }, deadline(), CONNECTED);
  // Raises the feature level for all that follows.
  await cluster.settle(txn('root', {}, { openView: 'transaction' }));
  await cluster.clock.advanceAsync(2000);

  /** Resolves with whether the request has not been refused after that time. */
  const gets = async (request: Promise<unknown>, afterMs = 20): Promise<boolean> => {
    let failure: { code: string } | undefined;
    request.catch((error) => (failure = error));
    await cluster.clock.advanceAsync(afterMs);
    if (failure !== undefined && failure.code !== 'RESOURCE_EXHAUSTED') throw failure;
    return failure === undefined;
  };

  /** Locks a key of `high` for good: no group can say what has become of its transaction. */
  const lockKey = async (): Promise<string> => {
    const part = { group: 2, attempt: { home: 3, term: 1, counter: 1 }, txn: txnOf({ writes: [putOf(high, '')] }) };
    await cluster.settle(
      ofHigh.parts.txns.calls.prepare({ ...part, mayWait: true, holdsLocks: false, timeoutMs: 1000 }),
    );
    return high;
  };
  const changeUser = async (change): Promise<void> => {
    const { revision } = entry.users.table;
    await cluster.settle(entry.users.admin.change({ expectedRevision: revision, changeId: revision + 1, change }));
    await cluster.clock.advanceAsync(500);
  };
  const holdings = async () => (await cluster.settle(entry.parts.activity(1))).holdings;
  return { cluster, entry, low, high, callerOf, operationsOf, deadline, txn, put, gets, lockKey, changeUser, holdings };
};
