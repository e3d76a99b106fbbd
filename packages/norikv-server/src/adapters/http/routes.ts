// The paths, methods and parameters of the HTTP port. A test compares them with openapi.json.

/** The parameters of each method. GET implies HEAD. */
export type Methods = Readonly<Record<string, readonly string[]>>;

const FRESHNESS = ['consistency', 'max_staleness_ms'] as const;

/** `/kv/`: scans and batches. */
export const KEYS_ROUTE = {
  GET: ['prefix', 'start', 'end', 'after', 'limit', 'reverse', 'keys_only', 'format', ...FRESHNESS],
  POST: ['atomic'],
} as const satisfies Methods;

/** `/kv/{key}`. */
export const KEY_ROUTE = {
  GET: FRESHNESS,
  PUT: ['ttl_ms', 'if_absent', 'if_version'],
  DELETE: ['if_version'],
} as const satisfies Methods;

/** The node's own paths. OPTIONS is the default health check method of some load balancers. */
export const NODE_ROUTES = {
  '/': { GET: [] },
  '/livez': { GET: ['verbose'], OPTIONS: ['verbose'] },
  '/readyz': { GET: ['verbose'], OPTIONS: ['verbose'] },
  '/health': { GET: [], OPTIONS: [] },
  '/metrics': { GET: [] },
  '/meta/cluster': { GET: [] },
  '/openapi.json': { GET: [] },
} as const satisfies Readonly<Record<string, Methods>>;

/** `/ws/events`: WebSocket only. */
export const EVENTS_ROUTE = { GET: ['format', 'scope'] } as const satisfies Methods;

/** The methods of a route, for `Allow`. */
export const methodsOf = (route: Methods): string[] =>
  Object.keys(route)
    .filter((method) => method !== 'OPTIONS')
    .flatMap((method) => (method === 'GET' ? [method, 'HEAD'] : [method]));
