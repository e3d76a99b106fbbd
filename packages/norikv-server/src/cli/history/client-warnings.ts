// What `norikv history` and `norikv undo` say when a client is not one program.

export const NO_ID_WARNING =
  'Client none is not one program. It has the writes of every program without a client ID: all that use REST, and those that use gRPC without an SDK.';

export const SHARED_ID_WARNING =
  'These backups cannot tell whether a client ID is that of one program. Nodes up to 0.6.0 gave one ID to the forwarded writes of all programs that use REST, or gRPC without an SDK. If there are such programs, check the keys.';
