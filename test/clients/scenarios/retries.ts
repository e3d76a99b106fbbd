// Tests each cell of the table "Retries" in the protocol's README, which it reads. The nodes recover after some
// refusals, so a client that retries gets `OK`, and one that gives up gets an error.
import { ERROR_TABLE } from 'norikv-protocol';
import { expect } from 'vitest';
import { readText } from '../../support/workspace.js';
import type { Reaction } from '../scripted-cluster.js';
import { codeOf, eventually, expectOneWrite, type Fixture, put, type Scenario } from './scenario.js';

/** More than a client sends while it only looks for a node with a quorum. */
const REFUSALS = 6;

interface Cell {
  /** Also the key of its operation. */
  readonly name: string;
  readonly response: Reaction | 'lost';
  readonly operation: 'read' | 'write' | 'ambiguous write';
  /** The only acceptable result: `OK` after a retry, or an error code. */
  readonly outcome: string;
}

const responsesOf = (text: string): Cell['response'][] => {
  if (text.includes('connection is lost')) return ['lost'];
  return text.includes('with `retry_after_ms`') ? ['overload'] : (text.match(/(?<=`)[A-Z_]+(?=`)/g) as Reaction[]);
};

const outcomeOf = (text: string, response: string): string => {
  if (text.startsWith('retry')) return 'OK';
  return text.startsWith('fail with `OUTCOME_UNKNOWN`') ? 'OUTCOME_UNKNOWN' : response;
};

const TABLE = /### Retries\n.*?\|---\|\n(.*?)\n\n/s.exec(readText('packages/norikv-protocol/README.md'))![1]!;
const CELLS: readonly Cell[] = TABLE.split('\n').flatMap((row) => {
  const [, responses, unapplied, ambiguous] = row.split('|').map((text) => text.trim());
  return responsesOf(responses!).flatMap((response) =>
    (['read', 'write', 'ambiguous write'] as const).map((operation) => ({
      name: `${operation}: ${response}`,
      response,
      operation,
      outcome: outcomeOf(operation === 'ambiguous write' ? ambiguous! : unapplied!, response),
    })),
  );
});

/** A node sends these with a delay, or by ending the stream, so one is enough. */
const SLOW: readonly Cell['response'][] = ['overload', 'lost', 'UNAUTHENTICATED'];

const expectTable = async (fixture: Fixture, nodes: number, cells: readonly Cell[]): Promise<void> => {
  const { cluster, db } = await fixture.connected(nodes);
  cluster.script = ({ key, node }) => {
    const { response, operation } = cells.find(({ name }) => name === key)!;
    const attempt = cluster.attemptsOf(key).length - (operation === 'ambiguous write' ? 1 : 0);
    if (attempt === 0) return 'COMMIT_TIMEOUT';
    if (attempt > (SLOW.includes(response) ? 1 : REFUSALS)) return 'serve';
    if (response !== 'lost') return response;
    node.link.reset();
    return 'ignore';
  };
  const outcomes: Record<string, string> = {};
  const run = async ({ name, operation }: Cell): Promise<void> => {
    outcomes[name] = codeOf(await db.send(operation === 'read' ? { op: 'get', key: name } : put(name)));
    if (operation !== 'read') expectOneWrite(cluster.attemptsOf(name));
  };
  // One at a time, because a connection that is replaced for one operation makes the others ambiguous.
  for (const cell of cells.filter(({ outcome }) => outcome !== 'OK')) await run(cell);
  const retried = cells.filter(({ outcome }) => outcome === 'OK');
  await Promise.all(retried.filter(({ response }) => !SLOW.includes(response)).map(run));
  await Promise.all(retried.filter(({ response }) => SLOW.includes(response)).map(run));
  expect(outcomes).toEqual(Object.fromEntries(cells.map(({ name, outcome }) => [name, outcome])));
};

export const RETRIES: readonly Scenario[] = [
  {
    name: "each response has the outcome of the protocol's table of retries",
    async run(fixture) {
      expect(CELLS.map(({ response }) => response)).toEqual(expect.arrayContaining(Object.keys(ERROR_TABLE)));
      // Without a stream, a refused token fails the whole call. The secured cases test that.
      const cells = CELLS.filter(({ response }) => response !== 'UNAUTHENTICATED' || fixture.offers('pipeline'));
      const withoutQuorum = cells.filter(({ response }) => response === 'QUORUM_UNAVAILABLE');
      await eventually(() => Promise.all([expectTable(fixture, 1, cells), expectTable(fixture, 2, withoutQuorum)]));
    },
  },
];
