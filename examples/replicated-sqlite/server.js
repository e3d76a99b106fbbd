// One node of a service that keeps counters in replicated SQLite. Every node serves every request.
//
//   PUT /counters/NAME    creates it           POST /counters/NAME    adds one    GET /counters
//   PUT /members/ID       body: its address    DELETE /members/ID                 GET /status
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { RaftNode } from 'nori-raft/node';
import { SqliteMachine } from './sqlite-machine.js';

const { ID = 'n1', PEERS = 'n1=127.0.0.1:7001', PORT = '3001', ELECTION_TIMEOUT_MS = '1000' } = process.env;
const SCHEMA = `CREATE TABLE IF NOT EXISTS counters (name TEXT PRIMARY KEY CHECK (name <> ''), value INTEGER) STRICT`;
const STATEMENTS = {
  create: 'INSERT INTO counters VALUES (?, 0)',
  increment: 'UPDATE counters SET value = value + 1 WHERE name = ? RETURNING value',
};

const dir = `data/${ID}`;
const machine = new SqliteMachine(dir, SCHEMA, STATEMENTS);
const peers = Object.fromEntries(PEERS.split(',').map((peer) => peer.split('=')));
const node = await RaftNode.open({
  id: ID,
  dir,
  peers,
  machine,
  electionTimeoutMs: Number(ELECTION_TIMEOUT_MS),
  bootstrapFrom: process.env.BOOTSTRAP_FROM,
});

// The node was removed, or SQLite or the disk has failed.
node.failed.then((error) => {
  console.error(error.message);
  process.exit(1);
});

/** @returns the status, and text or JSON */
const handle = async (request) => {
  const [, resource, name = ''] = /^\/?([^/]*)(?:\/(.*))?/.exec(request.url);
  switch (`${request.method} ${resource}`) {
    case 'GET counters':
      return [200, await node.read(() => machine.db.prepare('SELECT * FROM counters ORDER BY name').all())];
    case 'PUT counters':
      await node.propose(['create', name]);
      return [201, 'created'];
    case 'POST counters': {
      const [row] = await node.propose(['increment', name]);
      return row === undefined ? [404, 'There is no such counter'] : [200, row.value];
    }
    case 'PUT members':
      await node.addMember(name, await text(request));
      return [200, 'added'];
    case 'DELETE members':
      await node.removeMember(name);
      return [200, 'removed'];
    case 'GET status':
      return [200, node.status()];
    default:
      return [404, 'There is no such route'];
  }
};

/** Only after a 504 may a failed request have had an effect. */
const STATUS_BY_CODE = {
  RAFT_INVALID_OPTION: 400,
  RAFT_COMMAND_REJECTED: 409,
  RAFT_CONF_CHANGE_INVALID: 409,
  RAFT_OUTCOME_UNKNOWN: 504,
};

const server = createServer(async (request, response) => {
  const [status, body] = await handle(request).catch((error) => [STATUS_BY_CODE[error.code] ?? 503, error.message]);
  response.writeHead(status).end(`${typeof body === 'string' ? body : JSON.stringify(body)}\n`);
});
server.listen(Number(PORT), '127.0.0.1', () => console.log(`listening on http://127.0.0.1:${server.address().port}`));

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => node.close().then(() => server.close(() => machine.db.close())));
}
