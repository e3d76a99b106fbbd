// The paths, methods and parameters of the HTTP port. A test compares them with openapi.json.
import type { Need } from '../../core/access/access.js';

/** The parameters of each method. GET implies HEAD. */
export type Methods = Readonly<Record<string, readonly string[]>>;

const FRESHNESS = ['consistency', 'max_staleness_ms'] as const;

/** `/kv/`: scans, counts, batches and prefix deletes. */
export const KEYS_ROUTE = {
  GET: [
    'prefix',
    'start',
    'end',
    'after',
    'cursor',
    'limit',
    'reverse',
    'keys_only',
    'with_expiry',
    'count',
    'format',
    'snapshot',
    'view',
    ...FRESHNESS,
  ],
  POST: ['atomic'],
  DELETE: ['prefix', 'all', 'start', 'end'],
} as const satisfies Methods;

/** `/kv/{key}`. */
export const KEY_ROUTE = {
  GET: ['view', ...FRESHNESS],
  PUT: ['ttl_ms', 'if_absent', 'if_version', 'keep_ttl', 'expires_at_ms'],
  DELETE: ['if_version'],
} as const satisfies Methods;

/** Transactions, those with a single write, and those that open or close a view. */
export const TXN_ROUTES = {
  '/txn': { POST: [] },
  '/view': { POST: ['kind', 'prefix'], DELETE: ['view'] },
  '/increment/{key}': { POST: ['by', 'min', 'max', 'ttl_ms'] },
  '/touch/{key}': { POST: ['ttl_ms', 'persist', 'if_version'] },
} as const satisfies Readonly<Record<string, Methods>>;

/** `/watch`: server-sent events. A POST has the parameters in its body. */
export const WATCH_ROUTE = {
  GET: ['key', 'prefix', 'initial', 'partial', 'cursor', 'progress_interval_ms'],
  POST: [],
} as const satisfies Methods;

/** The node's own paths. OPTIONS is the default health check method of some load balancers. */
export const NODE_ROUTES = {
  '/': { GET: [] },
  '/livez': { GET: ['verbose'], OPTIONS: ['verbose'] },
  '/readyz': { GET: ['verbose'], OPTIONS: ['verbose'] },
  '/health': { GET: [], OPTIONS: [] },
  '/metrics': { GET: [] },
  '/meta/cluster': { GET: [] },
  '/meta/contention': { GET: [] },
  '/meta/activity': { GET: ['duration_ms'] },
  '/openapi.json': { GET: [] },
} as const satisfies Readonly<Record<string, Methods>>;

/** What each of the node's own paths requires of its caller. */
export const NODE_NEEDS: Readonly<Record<keyof typeof NODE_ROUTES, Need>> = {
  '/': 'public',
  '/livez': 'probe',
  '/readyz': 'probe',
  '/health': 'user',
  '/metrics': 'user',
  '/meta/cluster': 'user',
  '/meta/contention': 'admin',
  '/meta/activity': 'admin',
  '/openapi.json': 'public',
};

/** `/ws/events`: WebSocket only. */
export const EVENTS_ROUTE = { GET: ['format', 'scope'] } as const satisfies Methods;

/** The methods of a route, for `Allow`. */
export const methodsOf = (route: Methods): string[] =>
  Object.keys(route)
    .filter((method) => method !== 'OPTIONS')
    .flatMap((method) => (method === 'GET' ? [method, 'HEAD'] : [method]));
