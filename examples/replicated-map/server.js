// One node of a replicated map. Every node serves every request.
//
//   PUT /keys/KEY      body: the value     GET /keys/KEY    DELETE /keys/KEY
//   PUT /members/ID    body: its address   GET /status      DELETE /members/ID
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { RaftNode } from 'nori-raft/node';

const { ID = 'n1', PEERS = 'n1=127.0.0.1:7001', PORT = '3001', ELECTION_TIMEOUT_MS = '1000' } = process.env;

let map = new Map();

const node = await RaftNode.open({
  id: ID,
  dir: `data/${ID}`,
  peers: Object.fromEntries(PEERS.split(',').map((peer) => peer.split('='))),
  electionTimeoutMs: Number(ELECTION_TIMEOUT_MS),
  machine: {
    // Runs on every node, so it must depend on nothing but the map and the command.
    apply({ type, key, value }) {
      const existed = map.has(key);
      if (type === 'put') map.set(key, value);
      else map.delete(key);
      return existed;
    },
    snapshot: () => [...map],
    restore(entries) {
      map = new Map(entries);
    },
  },
});

// The node was removed, or its disk has failed.
node.failed.then((error) => {
  console.error(error.message);
  process.exit(1);
});

/** @returns the status and the body */
const handle = async (request) => {
  const [, resource, name = ''] = /^\/?([^/]*)(?:\/(.*))?/.exec(request.url);
  switch (`${request.method} ${resource}`) {
    case 'GET keys': {
      const value = await node.read(() => map.get(name));
      return value === undefined ? [404, 'There is no such key'] : [200, value];
    }
    case 'PUT keys': {
      const existed = await node.propose({ type: 'put', key: name, value: await text(request) });
      return existed ? [200, 'changed'] : [201, 'created'];
    }
    case 'DELETE keys':
      return (await node.propose({ type: 'delete', key: name })) ? [200, 'deleted'] : [404, 'There is no such key'];
    case 'PUT members':
      await node.addMember(name, await text(request));
      return [200, 'added'];
    case 'DELETE members':
      await node.removeMember(name);
      return [200, 'removed'];
    case 'GET status':
      return [200, JSON.stringify(node.status(), undefined, 2)];
    default:
      return [404, 'There is no such route'];
  }
};

/** Only after a 504 may a failed request have had an effect. */
const STATUS_BY_CODE = { RAFT_INVALID_OPTION: 400, RAFT_CONF_CHANGE_INVALID: 409, RAFT_OUTCOME_UNKNOWN: 504 };

const server = createServer(async (request, response) => {
  const [status, body] = await handle(request).catch((error) => [STATUS_BY_CODE[error.code] ?? 503, error.message]);
  response.writeHead(status).end(`${body}\n`);
});
server.listen(Number(PORT), '127.0.0.1', () => console.log(`listening on http://127.0.0.1:${server.address().port}`));

for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => node.close().then(() => server.close()));
