// What each RPC method requires of its caller. A method of a service that is missing here is a type error, and any
// other path is denied.
import type { DescService } from '@bufbuild/protobuf';
import {
  Admin,
  Backup,
  Health,
  Kv,
  Meta,
  OPERATIONS,
  type OperationName,
  ServerReflection,
  ServerReflectionV1Alpha,
  Users,
} from 'norikv-protocol';
import type { Endpoint, Need } from '../../core/access/access.js';

/** Returns the path and the need of each method of a service. */
const needsOf = <Service extends DescService>(
  service: Service,
  needs: Readonly<Record<keyof Service['method'], Need>>,
): [path: string, need: Need | undefined][] =>
  service.methods.map(({ name, localName }) => [`/${service.typeName}/${name}`, needs[localName]]);

/** The unary form of an operation needs the same as its row in a frame. `GuardedNode` checks the keys of both. */
const OPERATION_NEEDS = Object.fromEntries(Object.values(OPERATIONS).map(({ method }) => [method, 'keys'])) as Readonly<
  Record<(typeof OPERATIONS)[OperationName]['method'], Need>
>;

const NEEDS: ReadonlyMap<string, Need | undefined> = new Map([
  ...needsOf(Kv, {
    ...OPERATION_NEEDS,
    watch: 'keys',
    batch: 'keys',
    pipeline: 'keys',
    openView: 'keys',
    closeView: 'keys',
  }),
  ...needsOf(Meta, { watchCluster: 'user' }),
  ...needsOf(Admin, {
    status: 'user',
    init: 'admin',
    flush: 'admin',
    decommission: 'admin',
    check: 'admin',
    compact: 'admin',
    split: 'admin',
    getSplit: 'admin',
    setReplicas: 'admin',
    setLeaderZones: 'admin',
    getTopology: 'admin',
  }),
  ...needsOf(Users, { listUsers: 'user-admin', changeUser: 'user-admin', awaitUsers: 'user-admin' }),
  ...needsOf(Backup, {
    getLayout: 'backup',
    startGroups: 'backup',
    takeCut: 'backup',
    recordBackup: 'backup',
    surveyNode: 'backup',
    setFence: 'backup',
    reinstate: 'backup',
    holdReplicas: 'backup',
    readLogs: 'backup',
    readSnapshot: 'backup',
    readReplica: 'backup',
    closeSnapshots: 'backup',
    renewSession: 'backup',
    releaseSession: 'backup',
  }),
  // The gRPC probes of Kubernetes cannot use TLS.
  ...needsOf(Health, { check: 'probe', list: 'public', watch: 'public' }),
  ...needsOf(ServerReflection, { serverReflectionInfo: 'public' }),
  ...needsOf(ServerReflectionV1Alpha, { serverReflectionInfo: 'public' }),
]);

/** @param path of a method that the port serves */
export const methodEndpoint = (path: string): Endpoint => ({ name: path, need: NEEDS.get(path) });
