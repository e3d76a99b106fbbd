// Serves the dashboard at `/`: one self-contained document, built from dashboard/.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { gzipSync } from 'node:zlib';
import { sendHttpError } from './reply.js';

interface Page {
  readonly plain: Buffer;
  readonly zipped: Buffer;
  readonly policy: string;
}

/**
 * The content security policy. It allows only the page's own script, connections to any node for failover, and the
 * inline styles that the charts set.
 */
const policyOf = (html: string): string => {
  const script = /<script>([\s\S]*?)<\/script>/.exec(html)![1]!;
  const hash = createHash('sha256').update(script).digest('base64');
  return (
    "default-src 'none'; connect-src 'self' ws: wss: http: https:; img-src data:; " +
    `script-src 'sha256-${hash}'; style-src 'unsafe-inline'; ` +
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
  );
};

export class DashboardPage {
  readonly #file: URL | undefined;
  #page: Page | undefined;

  constructor(file: URL | undefined) {
    this.#file = file;
  }

  send(request: IncomingMessage, response: ServerResponse): void {
    let page: Page;
    try {
      page = this.#page ??= this.#load();
    } catch {
      sendHttpError(response, 404, 'NO_SUCH_PATH', 'The dashboard is not part of this build. See /health and /metrics');
      return;
    }
    const isZipped = /\bgzip\b/.test(String(request.headers['accept-encoding'] ?? ''));
    const body = isZipped ? page.zipped : page.plain;
    response.appendHeader('vary', 'accept-encoding');
    if (isZipped) response.setHeader('content-encoding', 'gzip');
    response.writeHead(200, {
      'content-type': 'text/html; charset=utf-8',
      'content-length': body.length,
      'content-security-policy': page.policy,
      'cache-control': 'no-cache',
    });
    response.end(request.method === 'HEAD' ? undefined : body);
  }

  #load(): Page {
    if (this.#file === undefined) throw new Error('No dashboard file is configured');
    const plain = readFileSync(this.#file);
    return { plain, zipped: gzipSync(plain, { level: 9 }), policy: policyOf(plain.toString()) };
  }
}
