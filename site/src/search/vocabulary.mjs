// The words of readers that the manual does not use.

/** Words of a question that say nothing about its subject. */
export const STOP_WORDS = `a an and are be by can do does enable for from how i if in into is it me my norikv of on or
  should the there to use using what when where which why with you your`;

/**
 * On the left, what users of Redis, etcd and Deno KV call something. On the right, the manual's words for it, which a
 * query looks for in addition to its own.
 * @type {Record<string, string>}
 */
export const SYNONYMS = {
  // Reads and writes
  'set key, set value, insert, upsert': 'put',
  'del, unlink': 'delete',
  'mget, multi get, batch get, get many, multiple keys': 'getMany',
  'flushall, flushdb, truncate': 'delete prefix',
  'isolation level': 'serializable',
  rollback: 'roll back',
  'mset, multi, exec, atomic, stm': 'transaction',
  'pipeline, bulk': 'batch, import',
  'setnx, nx, if not exists': 'ifAbsent, absent',
  'cas, check and set, optimistic locking': 'compare and swap, ifVersion',
  'incr, incrby, decr, decrby, decrement, sum': 'increment, counter',
  'expire, expiration, expireIn, setex, pexpire, lease grant, time to live': 'TTL',
  'keepalive, keep alive': 'renew, touch',
  'list keys, range query, iterate': 'scan',
  'pagination, paginate': 'page cursor',
  dbsize: 'count',
  'revision, versionstamp': 'version',
  'pub sub, pubsub, publish, subscribe, notification, change feed, cdc': 'watch',
  'mutex, redlock, distributed lock': 'lock',
  campaign: 'leader election',
  'secondary index': 'index',
  'enqueue, listenQueue': 'queue',
  throttle: 'rate limit',
  'in memory, mock, unit test': 'test cluster',
  'idempotent, exactly once': 'retries',
  'read your writes, strong consistency': 'linearizable',
  'eventual consistency, follower read': 'stale',
  timeout: 'deadline',
  'max, maximum, largest': 'limit',
  // Operations
  'password, requirepass, acl, rbac, login, auth': 'token, authentication',
  'ssl, mtls': 'TLS',
  'docker, podman': 'container',
  'k8s, helm': 'Kubernetes',
  'member, server': 'node',
  drift: 'skew',
  firewall: 'port',
  'scale out, scale up': 'add node, grow',
  'remove member, remove node, scale down': 'decommission',
  'snapshot save, bgsave, rdb, dump': 'backup',
  'snapshot restore, disaster recovery': 'restore',
  'aof, appendonly, persistence': 'durable, fsync',
  'defrag, defragment, vacuum, reclaim': 'compact, free space',
  'maxmemory, ram, oom, out of memory': 'memory budget',
  'hardware, system requirements': 'machine size',
  'multi region, region, datacenter, rack': 'zone',
  'quota, nospace': 'disk full',
  'already in use, eaddrinuse': 'taken, in use',
  'sentinel, high availability': 'failover',
  'revert, undelete, flashback': 'undo',
  'bigkeys, big keys, memkeys': 'usage',
  'hotkeys, hot key': 'busy key',
  'migrate, migration': 'move in',
  slowlog: 'slow log',
  'etcdctl, redis cli, command line': 'CLI',
  config: 'configuration',
  nextjs: 'Next.js',
  golang: 'Go',
  'javascript, nodejs': 'TypeScript',
  redis: 'Valkey',
  'ui, gui, console': 'dashboard',
  // Libraries
  'leveldb, rocksdb, embedded database': 'nori-lsm',
  'memberlist, serf': 'nori-swim',
  'component, standalone': 'library',
};
