// A link shortener over HTTP.
//
//   PUT /NAME      body: a URL; ?ttl=SECONDS    GET /NAME      redirects
//   DELETE /NAME                                GET /          all links with their visits
import { createServer } from 'node:http';
import { NoriClient } from 'norikv-client';
import { Links } from './links.js';

const { PORT = '3000', NORIKV_ENDPOINTS = '127.0.0.1:7447' } = process.env;

// Long enough for a failover.
const db = await NoriClient.connect({ endpoints: NORIKV_ENDPOINTS, timeoutMs: 5_000 });
const links = new Links(db);

/** Reads the body as text. An oversized body closes the connection. */
const readText = async (request) => {
  let text = '';
  for await (const chunk of request.setEncoding('utf8')) {
    text += chunk;
    if (text.length > 10_000) throw new Error('The body is too long');
  }
  return text;
};

/** @returns the status, and a redirect target, text or JSON */
const handle = async (request) => {
  const { pathname, searchParams } = new URL(request.url, 'http://localhost');
  if (pathname === '/' && request.method === 'GET') return [200, await links.list()];
  const name = /^\/([\w-]{1,100})$/.exec(pathname)?.[1];
  if (name === undefined) return [404, 'A name has letters, digits, _ and -'];
  switch (request.method) {
    case 'GET': {
      const url = await links.follow(name);
      return url === undefined ? [404, 'There is no such link'] : [302, url];
    }
    case 'PUT': {
      const url = await readText(request);
      if (!/^https?:/.test(url) || !URL.canParse(url)) return [400, 'Send a URL as the body'];
      const ttl = searchParams.get('ttl');
      if (ttl !== null && !/^[1-9]\d{0,8}$/.test(ttl)) return [400, 'ttl is a number of seconds'];
      return (await links.create(name, new URL(url).href, ttl === null ? undefined : Number(ttl) * 1000))
        ? [201, 'created']
        : [409, 'The name is taken'];
    }
    case 'DELETE':
      await links.remove(name);
      return [200, 'removed'];
    default:
      return [405, 'GET, PUT and DELETE are allowed'];
  }
};

const server = createServer(async (request, response) => {
  let status = 503;
  let body = 'Try again later';
  try {
    [status, body] = await handle(request);
  } catch (error) {
    // The client has already retried transient errors until its deadline.
    console.error(error.message);
  }
  response.writeHead(status, status === 302 ? { location: body } : {});
  response.end(typeof body === 'string' ? `${body}\n` : `${JSON.stringify(body, undefined, 2)}\n`);
});
server.listen(Number(PORT), '127.0.0.1', () => console.log(`listening on http://127.0.0.1:${server.address().port}`));

for (const signal of ['SIGINT', 'SIGTERM']) {
  process.once(signal, () => {
    server.close(() => db.close());
    server.closeIdleConnections();
  });
}
