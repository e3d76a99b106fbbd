// Follows docs/moving-in.md from a real Valkey and a real etcd into a prepared node.
import { freePorts } from 'nori-testkit';
import { expect, test, vi } from 'vitest';
import { namedPrograms, runInShell, shellBlocks } from '../support/manual-shell.js';
import { lacking, runs } from '../support/prerequisites.js';
import { lacksJq, NODE, serve } from './prepared-node.js';

vi.setConfig({ testTimeout: 400_000 });

const PAGE = 'docs/moving-in.md';
const page = (text: string): string =>
  shellBlocks(PAGE)
    .find((block) => block.includes(text))!
    .trim();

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
    valkey-cli -u $REDIS_URL acl setuser default +@read -@write -@transaction -pexpiretime
    /usr/bin/${page('REDIS_URL')}
    consul() { echo '[{"key":"c:a","flags":0,"value":"MQ=="},{"key":"c:folder/","flags":0,"value":""}]'; }
    ${page('consul kv')}
    ${page('etcdctl')}
    norikv export | jq -c 'del(.version)'`);
  expect(output).toContain("Skipped b'r:list'");
  expect(output.match(/^\{"key".*/gm).map((line) => JSON.parse(line))).toEqual([
    { key: 'c:a', value: '1' },
    { key: 'c:folder/', value: '' },
    { key: 'e:binary', valueBase64: '/w==' },
    { key: 'e:empty', value: '' },
    { key: 'r:binary', valueBase64: '/w==' },
    { key: 'r:ttl', value: '', expiresAtMs: expect.any(Number) },
  ]);
});
