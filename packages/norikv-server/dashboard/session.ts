// The user's token, and the requests that carry it. It is kept in sessionStorage, which belongs to one tab and one
// origin, and it is sent only to the node that served the page.

/** The page's base URL, with a trailing slash. A reverse proxy may serve the page under a path prefix. */
export const home = `${location.origin}${location.pathname}`.replace(/\/?$/, '/');

/** One origin may serve several clusters under different prefixes. */
const STORAGE_KEY = `norikv.token ${home}`;
const REQUEST_MS = 30_000;
const CHECK_MS = 2000;

/** A browser that blocks site data throws on any use of sessionStorage. The token then lasts until a reload. */
const withStorage = <Result>(use: (storage: Storage) => Result): Result | undefined => {
  try {
    return use(sessionStorage);
  } catch {
    return undefined;
  }
};

let token = withStorage((storage) => storage.getItem(STORAGE_KEY)) ?? undefined;

export const isSignedIn = (): boolean => token !== undefined;

export const setToken = (next: string | undefined): void => {
  token = next;
  withStorage((storage) => (next === undefined ? storage.removeItem(STORAGE_KEY) : storage.setItem(STORAGE_KEY, next)));
};

/** A browser cannot set headers on a WebSocket, so the token travels as a subprotocol, in base64url. */
export const subprotocols = (): string[] => {
  if (token === undefined) return [];
  return ['norikv', `norikv.bearer.${btoa(token).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '')}`];
};

/** Sends a GET request for a path below {@link home}. */
export const send = (path: string, bearer = token, timeoutMs = REQUEST_MS): Promise<Response> =>
  fetch(new URL(path, home), {
    headers: bearer === undefined ? {} : { authorization: `Bearer ${bearer}` },
    cache: 'no-store',
    signal: AbortSignal.timeout(timeoutMs),
  });

/** The body of an error response. It is empty if the response is not from a node. */
export const errorOf = async (response: Response): Promise<{ readonly code?: string; readonly message?: string }> =>
  (await response.json().catch(() => undefined)) ?? {};

/** Like {@link send}, but throws the message of an error. @param denied explains a `PERMISSION_DENIED` response */
export const request = async (path: string, denied: string): Promise<Response> => {
  const response = await send(path).catch(() =>
    Promise.reject(new Error(`The node at ${location.host} does not respond.`)),
  );
  if (response.ok) return response;
  const { code, message = `The request failed with HTTP status ${response.status}` } = await errorOf(response);
  throw new Error(code === 'PERMISSION_DENIED' ? denied : message);
};

/** `pending`: the node is starting or catching up, and does not know the token yet. */
export type AccessResult = 'accepted' | 'refused' | 'pending' | 'unreachable';

/** Asks the node whether it accepts a token, by default the current one or none. */
export const checkAccess = async (bearer = token): Promise<AccessResult> => {
  const response = await send('health', bearer, CHECK_MS).catch(() => undefined);
  if (response === undefined) return 'unreachable';
  // An unhealthy node sends its report with an error status. Any other body without a code is from a proxy.
  const body = await errorOf(response);
  if (body.code === 'UNAUTHENTICATED') return 'refused';
  if (body.code === 'UNAVAILABLE') return 'pending';
  return response.ok || 'status' in body ? 'accepted' : 'unreachable';
};
