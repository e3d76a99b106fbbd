// Which writes share a log entry, on real nodes in virtual time.
import { expect, onTestFinished, test, vi } from 'vitest';
import { put } from '../core/fixture.js';
import { putOf, transact } from '../core/txns.js';
import { VirtualCluster } from './virtual-cluster.js';

const WRITES = {
  puts: (node, key) => put(node, key, ''),
  transactions: (node, key) => transact(node, { writes: [putOf(key, ''), putOf(`${key} too`, '')] }),
};

/** All microtasks run, as they do after the data of each socket. The nodes' event loop iteration goes on. */
const nextSocket = () => new Promise(setImmediate);

test.each(Object.keys(WRITES))(
  'the %s of many connections share an entry, and a lone one does not wait',
  async (kind) => {
    const cluster = new VirtualCluster(3, 1);
    onTestFinished(() => cluster.close());
    await cluster.bootstrap();
    await cluster.put('n1', ['first']);
    const { service, parts } = Object.values(cluster.nodes).find((node) => node.parts.opened.store.leads(1));
    const write = (key) => WRITES[kind](service, key);
    await cluster.settle(write('second'));
    const propose = vi.spyOn(parts.opened.log, 'propose');
    const entries = () => propose.mock.calls.flat(2).length;
    /** Returns the number of entries before and after the end of the iteration. */
    const arrive = async (connections) => {
      propose.mockClear();
      const writes = [];
      for (let i = 0; i < connections; i++) {
        writes.push(write(`key ${i}`));
        await nextSocket();
      }
      const atOnce = entries();
      await cluster.settle(Promise.all(writes));
      return [atOnce, entries()];
    };

    expect(await arrive(1)).toEqual([1, 1]);
    expect(await arrive(20)).toEqual([1, 2]);
    expect(await arrive(20)).toEqual([0, 1]);
    await arrive(1);
    expect(await arrive(1)).toEqual([1, 1]);
  },
);
