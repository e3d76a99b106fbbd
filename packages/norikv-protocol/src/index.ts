// norikv-protocol: the messages, framing, key hash, error codes and limits shared by NoriKV clients and servers.

export { CLUSTER_ID_ANY, CLUSTER_ID_HEADER, isSuccessorClusterId, successorClusterId } from './cluster-id.js';
export {
  ERROR_TABLE,
  type ErrorCodeName,
  type ErrorCodeRow,
  errorCodeName,
  ProtocolError,
  type ProtocolErrorCode,
} from './errors.js';
export { FieldReader, type KeyRangeFields, type VersionFields } from './field-reader.js';
export { encodeOperationFrame, encodeResultFrame, type ResultColumns } from './frame-encoder.js';
export { frameMessage, MESSAGE_PREFIX_BYTES, MessageSplitter, writeMessagePrefix } from './framing.js';
export * from './gen/grpc/health/v1/health_pb.js';
export * from './gen/grpc/reflection/v1/reflection_pb.js';
export { ServerReflection as ServerReflectionV1Alpha } from './gen/grpc/reflection/v1alpha/reflection_pb.js';
export * from './gen/norikv/v1/admin_pb.js';
export * from './gen/norikv/v1/backup_pb.js';
export * from './gen/norikv/v1/kv_pb.js';
export * from './gen/norikv/v1/meta_pb.js';
export * from './gen/norikv/v1/types_pb.js';
export * from './gen/norikv/v1/users_pb.js';
export { Activity as ActivityService } from './gen/peer/v1/activity_pb.js';
export { Compaction as CompactionService } from './gen/peer/v1/compaction_pb.js';
export { Contact as ContactService } from './gen/peer/v1/contact_pb.js';
export { Pacing as PacingService } from './gen/peer/v1/pacing_pb.js';
export { Placement as PlacementService } from './gen/peer/v1/placement_pb.js';
export { Relay } from './gen/peer/v1/relay_pb.js';
export { Snapshots as SnapshotsService } from './gen/peer/v1/snapshots_pb.js';
export { Space as SpaceService } from './gen/peer/v1/space_pb.js';
export { Split as SplitService } from './gen/peer/v1/split_pb.js';
export {
  type EnterRequest_Pool as TransactionCallerPool,
  TransactionViewSchema,
  TransactionViews as TransactionViewsService,
  type ValidateResponse_Cause as TransactionConflictCause,
} from './gen/peer/v1/transaction_views_pb.js';
export {
  type Decision as TransactionDecision,
  Transactions as TransactionsService,
} from './gen/peer/v1/transactions_pb.js';
export { hashTagOf, jumpHash, KEY_HASH_NAME, type KeyHasher, loadKeyHasher } from './key-hash.js';
export {
  LIMITS,
  PORTS,
  PROTOCOL_REVISION,
  REVISION_HEADER,
  SHARD_COUNT_DEFAULT,
} from './limits.js';
export { type OperationColumns, OperationReader, validateOperationFrame } from './operation-frame.js';
export {
  type AtomicKind,
  OPERATION_KIND,
  OPERATIONS,
  type OperationKind,
  type OperationName,
  type OperationRule,
  PUT_KIND,
  type RowKind,
  RULE_OF_KIND,
  type WriteOption,
} from './operation-kinds.js';
export { QUORUM_HEADER, QUORUM_LOST, QUORUM_NOTICES_HEADER, READY_HEADER } from './quorum.js';
export { RESULT_STATUS, ResultFrameBuilder, ResultReader, validateResultFrame } from './result-frame.js';
export { ResultFrameDecoder } from './result-frame-decoder.js';
export { FOLLOWER_STALENESS_MS, ROLE_NOTICES_HEADER } from './roles.js';
export { encodeScanRequest, type ScanRequestFields } from './scan-request.js';
export {
  encodeScanResponse,
  ScanResponseDecoder,
  type ScanResponseEntry,
  type ScanResponsePage,
  scanResponseSize,
  writeScanResponse,
} from './scan-response.js';
export {
  type DeleteRangeFields,
  decodeTxnRequest,
  encodeTxnRequest,
  isWritingTxn,
  type LockWaitFields,
  type TxnCheckFields,
  type TxnFields,
  type TxnWriteFields,
} from './txn-request.js';
export {
  decodeTxnResponse,
  encodeTxnResponse,
  type TxnReadFields,
  type TxnResultFields,
  type TxnWriteResultFields,
} from './txn-response.js';
export {
  CONTROL,
  controlMessage,
  formatHeaderLines,
  parseHeaderLines,
  UPGRADE_CREDIT_BYTES,
  UPGRADE_NOTICES_HEADER,
  UPGRADE_OFFER_HEADER,
  UPGRADE_PROTOCOL,
} from './upgrade.js';
export { decodeViewEnvelope, encodeViewEnvelope } from './view-envelope.js';
export {
  decodeWatchResponse,
  encodeWatchResponse,
  type WatchBatchFields,
  type WatchChangeFields,
} from './watch-response.js';
