import { createServer } from 'node:http';
import { Swim } from 'nori-swim';

const [id, service, gossipPort, httpPort, ...seeds] = process.argv.slice(2);
const url = `http://127.0.0.1:${httpPort}`;
const metadata = Buffer.from(JSON.stringify({ service, url }));
const swim = await Swim.start({ id, bind: `127.0.0.1:${gossipPort}`, seeds, cluster: 'shop', metadata });

const server = createServer((request, response) => {
  const all = swim.members().map((member) => JSON.parse(new TextDecoder().decode(member.metadata)));
  const urls = all.filter((each) => `/${each.service}` === request.url).map((each) => each.url);
  response.end(JSON.stringify(urls.sort()));
}).listen(httpPort, '127.0.0.1', () => console.log(`${id} listens on ${url}`));
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => swim.leave().then(() => swim.close()));

for await (const event of swim.events()) {
  if (event.type === 'conflict') throw new Error(`${id} already runs at ${event.otherAddress}`);
}
server.close();
