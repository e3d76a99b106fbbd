// Resolves seed, bind and advertise addresses.
import { lookup } from 'node:dns/promises';
import { isIP, isIPv6 } from 'node:net';
import { networkInterfaces } from 'node:os';
import { formatHostPort, type HostPort, parseHostPort } from '../address.js';
import { SwimError } from '../errors.js';

/** Wildcard bind addresses. */
export const ANY_HOST: ReadonlySet<string> = new Set(['0.0.0.0', '::']);

/** @throws SwimError SWIM_INVALID_OPTION */
export function checkSeed(seed: string): HostPort {
  const parts = parseHostPort(seed, 'A seed');
  if (parts.port === 0) throw new SwimError('SWIM_INVALID_OPTION', `The seed ${seed} needs a port.`);
  return parts;
}

/** All addresses of a seed that a socket bound to `bindHost` can reach. @throws SwimError SWIM_SEED_UNRESOLVED */
export async function resolveSeed(seed: string, bindHost: string): Promise<string[]> {
  const { host, port } = checkSeed(seed);
  const found = isIP(host) === 0 ? await lookupAll(host, seed) : [host];
  // An IPv4 socket cannot send to IPv6. An IPv6 socket can send to both if it is bound to `::`.
  const usable = found.filter((address) => isIPv6(address) === isIPv6(bindHost) || bindHost === '::');
  if (usable.length === 0) {
    const why = `it has the addresses ${found.join(', ')}, which cannot be reached from ${bindHost}`;
    throw new SwimError('SWIM_SEED_UNRESOLVED', `${seed}: ${why}.`);
  }
  return [...new Set(usable)].map((address) => formatHostPort(address, port));
}

async function lookupAll(host: string, seed: string): Promise<string[]> {
  try {
    return (await lookup(host, { all: true })).map(({ address }) => address);
  } catch (cause) {
    throw new SwimError('SWIM_SEED_UNRESOLVED', `${seed}: ${(cause as Error).message}.`, { cause });
  }
}

/** The address to bind to. @throws SwimError SWIM_INVALID_OPTION */
export async function resolveBind(text: string): Promise<HostPort> {
  const { host, port } = parseHostPort(text, 'bind');
  if (isIP(host) !== 0) return { host, port };
  try {
    return { host: (await lookup(host)).address, port };
  } catch (cause) {
    throw new SwimError('SWIM_INVALID_OPTION', `bind: ${host} cannot be resolved (${(cause as Error).message}).`, {
      cause,
    });
  }
}

/** Of a name with several addresses, prefers one of the socket's family. */
async function lookupAdvertised(name: string, bindHost: string): Promise<string> {
  try {
    const found = (await lookup(name, { all: true })).map(({ address }) => address);
    return found.find((address) => bindHost === '::' || isIPv6(address) === isIPv6(bindHost)) ?? found[0]!;
  } catch (cause) {
    const why = `${name} cannot be resolved (${(cause as Error).message})`;
    throw new SwimError('SWIM_INVALID_OPTION', `advertise: ${why}.`, { cause });
  }
}

/** The advertised address: `advertise`, else the bound address, else the first external interface address. */
export async function resolveAdvertised(advertise: string | undefined, bound: HostPort): Promise<string> {
  if (advertise !== undefined) {
    const { host: name, port } = parseHostPort(advertise, 'advertise');
    const host = isIP(name) === 0 ? await lookupAdvertised(name, bound.host) : name;
    if (ANY_HOST.has(host)) {
      throw new SwimError('SWIM_INVALID_OPTION', `advertise: ${host} is a wildcard; give a reachable address.`);
    }
    return formatHostPort(host, port === 0 ? bound.port : port);
  }
  if (!ANY_HOST.has(bound.host)) return formatHostPort(bound.host, bound.port);
  const family = bound.host === '::' ? undefined : 'IPv4';
  const addresses = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const usable = addresses.filter((each) => !each.internal && !each.address.startsWith('fe80'));
  const chosen = usable.find((each) => each.family === (family ?? 'IPv4')) ?? usable.find(() => family === undefined);
  if (chosen === undefined) {
    const what = `The node is bound to ${bound.host}, and this machine has no external address`;
    throw new SwimError('SWIM_INVALID_OPTION', `${what}. Set the advertise option.`);
  }
  return formatHostPort(chosen.address, bound.port);
}
