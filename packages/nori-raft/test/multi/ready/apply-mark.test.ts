// A state machine with its own disk stores its rows and the mark of `apply` in one transaction.
import { exactlyOnce, OutcomeSession } from 'nori-raft';
import { expect, test } from 'vitest';
import { bytes, MultiCluster } from '../cluster.js';

const CODEC = { encodeResult: (n: number) => Uint8Array.of(n), decodeResult: ([n]: Uint8Array) => n! };

test.each([false, true])(
  'a crash right after the transaction repeats no entry (exactlyOnce: %s)',
  async (isWrapped) => {
    const c = await MultiCluster.start({ size: 1, groups: 0 });
    const node = c.node(1);
    let disk = { count: 0, mark: { term: 1, index: 1, config: c.config } };
    const restart = async () => {
      await node.kill({ power: true });
      await c.settled(node.open());
      const machine = {
        mark: disk.mark,
        apply(entries, mark) {
          const results = entries.map((_, i) => disk.count + i + 1);
          const table = mark.attachment?.(results);
          disk = { count: results.at(-1), mark: { ...mark, attachment: table && (() => table) } };
          // The process dies before `applied`.
          return new Promise(() => {});
        },
        applied() {},
        durableIndex: () => disk.mark.index,
      };
      await c.settled(node.create(0, { stateMachine: isWrapped ? exactlyOnce(machine, CODEC) : machine }));
      await c.run(100);
    };
    const session = new OutcomeSession(new Uint8Array(16), 2);
    await restart();
    for (let count = 2; count <= 6; count += 2) {
      const requests = [session.request(bytes('a')), session.request(bytes('b'))];
      const propose = () =>
        Promise.all(requests.map((each) => node.group(0).propose(each.attempt(c.clock.now(), c.clock.monotonic()))));
      propose().catch(() => {});
      await c.run(100);
      await restart();
      if (isWrapped)
        expect((await c.settled(propose())).map(({ result }) => result.result)).toEqual([count - 1, count]);
      expect(disk.count).toBe(count);
    }
    await c.close();
  },
);

test('under exactlyOnce, the attachment needs the results, and equals that of the later mark', () => {
  const tables: Uint8Array[] = [];
  const inner = {
    mark: { term: 1, index: 1 },
    apply(_entries, mark) {
      expect(() => mark.attachment()).toThrow(/attachment\(results\)/);
      tables.push(mark.attachment([7]));
      return [7];
    },
    applied: (mark) => tables.push(mark.attachment()),
  };
  const machine = exactlyOnce(inner, CODEC);
  const data = new OutcomeSession(new Uint8Array(16), 2).request(bytes('a')).attempt(1, 1);
  const entries = [2, 3].map((index) => ({ term: 2, index, type: 'normal', data }));
  machine.apply(entries, { term: 2, index: 4 });
  machine.applied({ term: 2, index: 4 });
  expect(tables[0]).toEqual(tables[1]);
});
