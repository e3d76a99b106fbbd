// Follows docs/operations/incidents.md on a prepared node, with TLS and encrypted backups. The test causes the incidents.
import { platform } from 'node:os';
import { freePorts } from 'nori-testkit';
import { expect, test, vi } from 'vitest';
import { namedPrograms, runInShell, shellBlocks } from '../support/manual-shell.js';
import { lacking, runs } from '../support/prerequisites.js';

vi.setConfig({ testTimeout: 400_000 });

const PAGE = 'docs/operations/incidents.md';
const page = (text: string): string =>
  shellBlocks(PAGE)
    .find((block) => block.includes(text))!
    .trim();

/** Ends the script if the program exits before it logs `text`. */
const serve = (command: string, log: string, text: string): string => `${command} > ${log} 2>&1 &
  until grep -qs '${text}' ${log}; do kill -0 $! || { cat ${log}; exit 1; }; sleep 0.1; done`;

const NODE = `norikv prepare db1=127.0.0.1; . ./client.env
  ${serve('norikv start --config nodes/db1/norikv.yaml --data-dir data --certs-dir certs/db1 --encryption-key-file data.key', 'db1.log', '^norikv ready')}`;

const lacksJq = platform() !== 'linux' || lacking(runs('jq', '--version'), 'install jq');

test.skipIf(lacksJq)('a mistaken delete, a filling disk, a stuck lock and a wrong record', async () => {
  const output = await runInShell(`${NODE}
    export DEST=backups NORIKV_BACKUP_ENCRYPTION_KEY_FILE=backup.key
    norikv put shop:1 payed --ttl 1h
    ${page('norikv backup')}
    norikv delete --prefix shop:
    ${page('norikv backup')}
    set -- $(${page('norikv history')} | tail -n 1)
    ${page('norikv undo').replace(/--since .*/, () => '--since $1 --client $3 --yes')}
    ${page('> record')}
    sed -i s/payed/paid/ record
    ${page('< record')}
    ${page('< record')} # exit code 1
    norikv put session:1 data
    ${page('norikv usage')}
    ${page('norikv compact')}
    ${serve(`norikv lock report:lock --ttl 1h -- sh -c 'echo held; sleep 3600'`, 'holder.log', 'held')}
    set -- $(norikv get report:lock -o json | jq '.version[]')
    ${page('report:lock').replace('2.41', () => '$1.$2')}
    norikv lock report:lock --wait 1m -- echo next holder
    norikv export`);
  expect(output).toMatch(/^session: +1 +13 B +1 /m);
  expect(output).toMatch(/^next holder$/m);
  expect(output.match(/^\{"key".*/gm)).toEqual([expect.stringMatching(/"shop:1","value":"paid".*"expiresAtMs"/)]);
});

const lacksStores =
  lacksJq ||
  lacking(
    runs('valkey-server', '--version') && runs('etcd', '--version') && runs('/usr/bin/python3', '-c', 'import redis'),
    'install valkey-server, etcd and python3-redis',
  );

test.skipIf(lacksStores)('moving in from Redis and etcd keeps binary and empty values, and TTLs', async () => {
  const [redisPort, ...etcdPorts] = await freePorts(3);
  const [client, peer] = etcdPorts.map((port) => `http://127.0.0.1:${port}`);
  const [[name, program]] = namedPrograms(PAGE);
  const etcd = `etcd --listen-client-urls ${client} --advertise-client-urls ${client} --listen-peer-urls ${peer} \
    --initial-advertise-peer-urls ${peer} --initial-cluster default=${peer}`;
  const output = await runInShell(`${NODE}
    ${serve(`valkey-server --bind 127.0.0.1 --port ${redisPort}`, 'redis.log', 'Ready to accept')}
    ${serve(etcd, 'etcd.log', 'ready to serve client')}
    export REDIS_URL=redis://127.0.0.1:${redisPort} ETCDCTL_ENDPOINTS=${client} ETCDCTL_COMMAND_TIMEOUT=60s
    printf '%s\\n' 'set r:binary "\\xff"' 'set r:ttl "" ex 3600' 'lpush r:list a' | valkey-cli -u $REDIS_URL
    printf '\\377' | etcdctl put e:binary
    etcdctl put e:empty ''
    etcdctl put e:leased a --lease $(etcdctl lease grant 3600 | cut -d ' ' -f 2)
    cat > ${name} <<'END'\n${program}END
    /usr/bin/${page('REDIS_URL')}
    ${page('etcdctl')}
    norikv export | jq -c 'del(.version)'`);
  expect(output).toContain("Skipped b'r:list'");
  expect(output.match(/^\{"key".*/gm).map((line) => JSON.parse(line))).toEqual([
    { key: 'e:binary', valueBase64: '/w==' },
    { key: 'e:empty', value: '' },
    { key: 'r:binary', valueBase64: '/w==' },
    { key: 'r:ttl', value: '', expiresAtMs: expect.any(Number) },
  ]);
});
