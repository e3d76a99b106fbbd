// Child process for one node. It executes method calls from its parent and exits when the parent disconnects.
import { BenchNode } from './node.mjs';

const node = new BenchNode();

process.on('message', async ({ id, method, argument }) => {
  try {
    process.send({ id, result: await node[method](argument) });
  } catch (error) {
    process.send({ id, error: error.stack });
  }
});
process.on('disconnect', () => process.exit());
