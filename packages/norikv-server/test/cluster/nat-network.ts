// Machines behind NAT, in network namespaces that have no link to the machine's own network:
//
//     outside (bridge, clients) ── delay ── router N (203.0.113.N) ── container N (172.17.0.2)
//
// Each router forwards only published ports, rewrites all source ports, and does not hairpin. A namespace has no name
// and lives as long as its processes, which end when their standard input closes. So a killed test leaves none behind.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

const MACHINES_MAX = 9;
/** node_modules/.bin has another program of this name. */
const NFT = '/usr/sbin/nft';
/** The line of /proc/net/unix once vde_switch accepts connections. */
const LISTENING_HUB = / 00010000 .*\/ctl$/m;
const FAMILIES = {
  4: { table: 'ip', outside: '203.0.113.', inside: '172.17.0.', suffix: '/24', any: '0.0.0.0' },
  6: { table: 'ip6', outside: '2001:db8::', inside: 'fd00::', suffix: '/64 nodad', any: '[::]' },
};

/** A shell command that succeeds if this machine can create the network. */
export const NAT_NETWORK_CHECK =
  'command -v nsenter && command -v vde_switch && command -v wirefilter && ' +
  `unshare --net --mount sh -ec "ip tuntap add wan mode tap; ${NFT} add table ip nat"`;

export class NatNetwork {
  #children = [];
  #wires = [];

  /** @param dir for sockets and the hosts file, in which `dbN.test` is the outside address of machine N */
  static async create(dir, ipVersion, roundTripMs) {
    const family = FAMILIES[ipVersion];
    const network = Object.assign(new NatNetwork(), { dir, family, roundTripMs });
    const names = Array.from({ length: MACHINES_MAX }, (_, at) => `${family.outside}${at + 1} db${at + 1}.test\n`);
    writeFileSync(`${dir}/hosts`, `127.0.0.1 localhost\n${names.join('')}`);
    network.outside = await network.#namespace();
    network.outside.run(`
      ip link add lan address 02:00:00:00:00:01 type bridge mcast_snooping 0
      ip address add dev lan ${family.outside}100${family.suffix}
      ip link set lan up`);
    return network;
  }

  async addMachine(number) {
    const { table, outside, inside, suffix } = this.family;
    const [router, container] = [await this.#namespace(), await this.#namespace()];
    router.run(`
      echo 1 > /proc/sys/net/ipv4/ip_forward
      echo 1 > /proc/sys/net/ipv6/conf/all/forwarding
      ip tuntap add wan mode tap
      ip link add lan type veth peer name eth0 netns ${container.pid}
      ip address add dev wan ${outside}${number}${suffix}
      ip address add dev lan ${inside}1${suffix}
      ip link set wan up
      ip link set lan up
      ${NFT} 'add table ${table} nat
        add chain ${table} nat published { type nat hook prerouting priority -100; }
        add chain ${table} nat outbound { type nat hook postrouting priority 100; }
        add rule ${table} nat outbound oifname wan masquerade fully-random
        add table inet firewall
        add chain inet firewall closed { type filter hook input priority 0; }
        add chain inet firewall dropped { type filter hook forward priority 0; }
        add rule inet firewall closed meta l4proto { tcp, udp } drop'`);
    container.run(`
      ip address add dev eth0 ${inside}2${suffix}
      ip link set eth0 up
      ip route add default via ${inside}1`);
    await this.#connect(router, number);
    const bracketed = (host) => (table === 'ip6' ? `[${host}]` : host);
    /** Forwards each of these TCP and UDP ports from the outside port that is higher by `shift`. */
    const publish = (ports, shift = 0) => {
      const rule = (port) =>
        `add rule ${table} nat published iifname wan meta l4proto { tcp, udp } th dport ${port + shift} ` +
        `dnat to ${bracketed(`${inside}2`)}:${port}`;
      router.run(`${NFT} '${ports.map(rule).join('\n')}'`);
    };
    const ip = `${outside}${number}`;
    /** Silently drops the forwarded packets that match an nftables expression. */
    const drop = (match) => router.run(`${NFT} 'add rule inet firewall dropped ${match} drop'`);
    return { router, container, publish, drop, ip, host: bracketed(ip), name: `db${number}.test` };
  }

  /** Between two machines. A client on the outside has half of it. */
  setRoundTrip(ms) {
    this.roundTripMs = ms;
    for (const wire of this.#wires) wire.stdin.write(`delay ${ms / 4}\n`);
  }

  async close() {
    const running = this.#children.splice(0).filter(({ exitCode, signalCode }) => (exitCode ?? signalCode) === null);
    await Promise.all(running.map((child) => child.kill('SIGKILL') && once(child, 'exit')));
  }

  /** wirefilter delays the frames in user space, because not every kernel has netem. */
  async #connect(router, number) {
    const [tap, socket] = [`port${number}`, `${this.dir}/wire${number}`];
    this.outside.run(`ip tuntap add ${tap} mode tap; ip link set ${tap} master lan up`);
    const hub = router.spawn(['vde_switch', '--hub', '--tap', 'wan', '--sock', socket]);
    while (!LISTENING_HUB.test(readFileSync(`/proc/${router.pid}/net/unix`, 'utf8'))) {
      if (hub.exitCode !== null) throw new Error(`vde_switch exited with code ${hub.exitCode}.`);
      await sleep(10);
    }
    this.#wires.push(this.outside.spawn(['wirefilter', '-v', `${socket}:tap://${tap}`, '-d', this.roundTripMs / 4]));
  }

  #spawn([command, ...args], options = {}) {
    const child = spawn(command, args, { stdio: ['pipe', 'pipe', 'ignore'], ...options });
    this.#children.push(child);
    return child;
  }

  async #namespace() {
    const script = 'mount --bind "$0/hosts" /etc/hosts; ip link set lo up; echo; exec cat';
    const { pid, stdout } = this.#spawn(['unshare', '--net', '--mount', 'sh', '-ec', script, this.dir]);
    // Until then, the process may still be in the machine's own namespace.
    await once(stdout, 'readable');
    if (stdout.read() === null) throw new Error('Could not create a network namespace.');
    const wrapper = ['nsenter', '--target', String(pid), '--net', '--mount'];
    return {
      pid,
      wrapper,
      run: (commands) => execFileSync(wrapper[0], [...wrapper.slice(1), 'sh', '-ec', commands], { encoding: 'utf8' }),
      spawn: (command, options) => this.#spawn([...wrapper, ...command], options),
    };
  }
}
