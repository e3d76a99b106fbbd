// Starts the members of a Raft cluster, one process each. The callers run inside a member, as in a service that embeds
// the library. A member reads one JSON request per line, prints one response for each, and exits on any error:
//
//   { type: 'status' }                      →  { leader }
//   { type: 'load', callers, durationMs }   →  { perSecond, p50Ms, p99Ms }
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { hashicorpMember } from '../cluster/go-programs.mjs';
import { assertAlive, freePorts, startProcess, until } from '../cluster/servers.mjs';
import { inEmptyDirectory } from '../storage/directories.mjs';

/**
 * @typedef {ReturnType<typeof startProcess> & { id: string, dir: string, ask(request: object): Promise<any> }} Member
 * @typedef {(kind: string, id: string, peers: Record<string, string>) => Promise<Member>} Start
 * @typedef {import('../runner/rows.mjs').Plan} Plan
 */

const MEMBER = fileURLToPath(new URL('./member.mjs', import.meta.url));
const BUILT_NODE = 'packages/nori-raft/dist/node.js';
/** The variants that run hashicorp/raft, named after their log stores. */
export const HASHICORP = ['raft-wal', 'raft-boltdb'];

/** @type {<T>(plan: Plan, work: (start: Start) => Promise<T>) => Promise<T>} Removes all that `work` has started. */
export const withMembers = ({ commandBytes, other }, work) =>
  inEmptyDirectory('raft', async (root) => {
    const servers = [];
    /** @type {Start} */
    const start = async (kind, id, peers) => {
      const dir = join(root, kind, id);
      const [program, ...args] = HASHICORP.includes(kind) ? [await hashicorpMember()] : [process.execPath, MEMBER];
      const build = kind === 'other' ? pathToFileURL(join(other.root, BUILT_NODE)).href : 'nori-raft/node';
      args.push(JSON.stringify({ kind, id, dir, peers, commandBytes, build }));
      const server = startProcess(`${kind} ${id}`, program, args, { stdio: 'pipe' });
      servers.push(server);
      const lines = createInterface({ input: server.child.stdout })[Symbol.asyncIterator]();
      // `ask` reports the exit.
      server.child.stdin.on('error', () => {});
      const ask = async (request) => {
        server.child.stdin.write(`${JSON.stringify(request)}\n`);
        const { value, done } = await lines.next();
        if (done) await server.over;
        assertAlive(servers);
        return JSON.parse(value);
      };
      await ask({ type: 'status' });
      return { ...server, id, dir, ask };
    };
    try {
      return await work(start);
    } finally {
      await Promise.all(servers.map((server) => server.end()));
    }
  });

/** @type {(count: number) => Promise<Record<string, string>>} Addresses for n1, n2 and so on. */
export const freePeers = async (count) =>
  Object.fromEntries((await freePorts(count)).map((port, at) => [`n${at + 1}`, `127.0.0.1:${port}`]));

/** @type {(start: Start, kind: string) => Promise<Member[]>} */
export const startThree = async (start, kind) => {
  const peers = await freePeers(3);
  return Promise.all(Object.keys(peers).map((id) => start(kind, id, peers)));
};

/** @type {(members: Member[]) => Promise<Member>} */
export const leaderOf = async (members) => {
  let found;
  await until('the members agree on a leader', members, async () => {
    const statuses = await Promise.all(members.map(({ ask }) => ask({ type: 'status' })));
    found = members.find(({ id }) => statuses.every(({ leader }) => leader === id));
    return found !== undefined;
  });
  return found;
};
