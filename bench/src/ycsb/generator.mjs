// The `ycsb` load generator process for NoriKV. Its job and events have the form of ../cluster/generator.mjs.
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { TASKS } from './tasks.mjs';

const job = JSON.parse(process.argv[2]);
// The client comes from the same checkout as the nodes.
const { NoriClient } = await import(pathToFileURL(join(job.root, 'packages/norikv-client/dist/index.js')).href);
const client = await NoriClient.connect({ endpoints: job.endpoints });
const result = await TASKS[job.task](client, job, (event) => process.stdout.write(`${JSON.stringify({ event })}\n`));
await client.close();
process.stdout.write(`${JSON.stringify({ event: 'result', result })}\n`, () => process.exit(0));
