import { randomUUID } from 'node:crypto';

/**
 * @typedef {import('norikv-client').NoriClient} Db
 * @typedef {import('node:http').IncomingMessage & { user?: string }} Request
 * @typedef {(req: Request, res: import('node:http').ServerResponse, next: (error?: Error) => void) => void} Middleware
 */

const IDLE_MS = 30 * 60_000;

/** @type {(db: Db, user: string) => Promise<string>} Returns the value of a `Set-Cookie` header. */
export const logIn = async (db, user) => {
  const id = randomUUID();
  await db.putJson(`web:session:${id}`, { user }, { ttlMs: IDLE_MS });
  return `sid=${id}; HttpOnly; Secure; SameSite=Lax; Path=/`;
};

/** @type {(db: Db) => Middleware} Sets `req.user`, and renews the session. */
export const session = (db) => (req, res, next) => {
  const key = `web:session:${/(?:^|; )sid=([\w-]{36})/.exec(req.headers.cookie ?? '')?.[1] ?? ''}`;
  Promise.all([db.getJson(key), db.touch(key, { ttlMs: IDLE_MS })]).then(([found]) => {
    req.user = found?.user;
    if (found) next();
    else res.writeHead(401).end();
  }, next);
};

/** @type {(db: Db, max: number, windowMs: number) => Middleware} Admits `max` requests per user and window. */
export const rateLimit = (db, max, windowMs) => (req, res, next) => {
  db.increment(`web:rate:${req.user}`, { max, ttlMs: windowMs }).then(
    () => next(),
    (error) => {
      if (error.code !== 'OUT_OF_RANGE') next(error);
      else res.writeHead(429, { 'Retry-After': Math.ceil(error.details.retryAfterMs / 1000) }).end();
    },
  );
};
