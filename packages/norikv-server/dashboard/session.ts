// A user's session: the token, the requests that carry it, and its end. The token is sent only to the node that served
// the page.
//
// All that a session has seen is in this document, or in sessionStorage under STORAGE_KEY, which belongs to one tab and
// one origin. `endSession` discards both, so no view has to clean up. Nothing of it may be kept elsewhere: a page cannot
// erase the browser's history, so not in a URL either.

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

export const beginSession = (accepted: string): void => {
  token = accepted;
  withStorage((storage) => storage.setItem(STORAGE_KEY, accepted));
};

/** Also for a browser without sessionStorage. */
const kept = new Map<string, string>();

/** Keeps a text until the session ends, also across a reload. Returns a reference that reveals nothing of it. */
export const keep = (text: string): string => {
  const reference = crypto.randomUUID();
  kept.set(reference, text);
  withStorage((storage) => storage.setItem(`${STORAGE_KEY} ${reference}`, text));
  return reference;
};

/** Undefined for the reference of another session. */
export const recall = (reference: string): string | undefined =>
  kept.get(reference) ?? withStorage((storage) => storage.getItem(`${STORAGE_KEY} ${reference}`)) ?? undefined;

/** Hides the page at once, and replaces it by a new document. */
const discardDocument = (): void => {
  document.body.replaceChildren();
  location.reload();
};

/** The next session begins at `fragment`, on the node with the base URL `next`. */
export const endSession = (fragment = '', next = home): void => {
  token = undefined;
  withStorage((storage) => {
    for (const key of Object.keys(storage)) if (`${key} `.startsWith(`${STORAGE_KEY} `)) storage.removeItem(key);
  });
  if (next === home) {
    history.replaceState(null, '', `${location.pathname}${location.search}${fragment}`);
    discardDocument();
  } else location.replace(`${next}${fragment}`);
};

// The session of a document in the back/forward cache may end in another document of the tab.
addEventListener('pagehide', () => document.body.replaceChildren());
addEventListener('pageshow', ({ persisted }) => persisted && discardDocument());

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
