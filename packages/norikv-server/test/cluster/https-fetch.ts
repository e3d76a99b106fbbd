// The global `fetch` cannot be given a CA.
import { once } from 'node:events';
import { request } from 'node:https';
import { buffer } from 'node:stream/consumers';

export interface Credentials {
  readonly tls: { readonly ca: string };
  readonly token: string;
}

export interface FetchOptions {
  readonly method?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string;
  readonly signal?: AbortSignal;
}

/** Like `fetch`, it reports a network error as the `cause` of its own. */
export const httpsFetch = async (url: string, { body, ...options }: FetchOptions, { tls, token }: Credentials) => {
  try {
    const sent = request(url, {
      ...options,
      ...tls,
      headers: { ...options.headers, authorization: `Bearer ${token}` },
    });
    const [response] = await once(sent.on('error', () => {}).end(body), 'response');
    return new Response(await buffer(response), { status: response.statusCode, headers: response.headers });
  } catch (cause) {
    throw new Error(`The request to ${url} failed: ${cause}`, { cause });
  }
};
