// What each RPC method requires of its caller. A method that is missing here is denied.
import type { Endpoint, Need } from '../../core/access/access.js';

const NEEDS: Readonly<Record<string, Need>> = {
  '/norikv.v1.Kv/Get': 'keys',
  '/norikv.v1.Kv/Put': 'keys',
  '/norikv.v1.Kv/Delete': 'keys',
  '/norikv.v1.Kv/Scan': 'keys',
  '/norikv.v1.Kv/Txn': 'keys',
  '/norikv.v1.Kv/Watch': 'keys',
  '/norikv.v1.Kv/Batch': 'keys',
  '/norikv.v1.Kv/Pipeline': 'keys',
  '/norikv.v1.Kv/OpenView': 'keys',
  '/norikv.v1.Kv/CloseView': 'keys',
  '/norikv.v1.Meta/WatchCluster': 'user',
  '/norikv.v1.Admin/Status': 'user',
  '/norikv.v1.Admin/Flush': 'admin',
  '/norikv.v1.Admin/Decommission': 'admin',
  '/norikv.v1.Admin/Check': 'admin',
  '/norikv.v1.Admin/Compact': 'admin',
  '/norikv.v1.Admin/Split': 'admin',
  '/norikv.v1.Admin/GetSplit': 'admin',
  '/norikv.v1.Users/ListUsers': 'user-admin',
  '/norikv.v1.Users/ChangeUser': 'user-admin',
  '/norikv.v1.Users/AwaitUsers': 'user-admin',
  '/norikv.v1.Backup/GetLayout': 'backup',
  '/norikv.v1.Backup/StartGroups': 'backup',
  '/norikv.v1.Backup/TakeCut': 'backup',
  '/norikv.v1.Backup/RecordBackup': 'backup',
  '/norikv.v1.Backup/SurveyNode': 'backup',
  '/norikv.v1.Backup/SetFence': 'backup',
  '/norikv.v1.Backup/Reinstate': 'backup',
  '/norikv.v1.Backup/HoldReplicas': 'backup',
  '/norikv.v1.Backup/ReadLogs': 'backup',
  '/norikv.v1.Backup/ReadSnapshot': 'backup',
  '/norikv.v1.Backup/CloseSnapshots': 'backup',
  '/norikv.v1.Backup/RenewSession': 'backup',
  '/norikv.v1.Backup/ReleaseSession': 'backup',
  // The gRPC probes of Kubernetes cannot use TLS.
  '/grpc.health.v1.Health/Check': 'probe',
  '/grpc.health.v1.Health/List': 'public',
  '/grpc.health.v1.Health/Watch': 'public',
  '/grpc.reflection.v1.ServerReflection/ServerReflectionInfo': 'public',
  '/grpc.reflection.v1alpha.ServerReflection/ServerReflectionInfo': 'public',
};

/** @param path of a method that the port serves */
export const methodEndpoint = (path: string): Endpoint => ({ name: path, need: NEEDS[path] });
