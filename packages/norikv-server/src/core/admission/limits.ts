const KIB = 1024;
const MIB = 1024 * KIB;

/** The sizes of one worker's budgets. */
export interface AdmissionLimits {
  /** Of requests in flight. Responses in flight may take as much again. */
  readonly bytes: number;
  /** Of unread watch responses. The HTTP/2 windows of the sending connections add up to as much again. */
  readonly bufferBytes: number;
  readonly operations: number;
  /** Operations that wait for a lock, or for their turn in a contention queue. */
  readonly waiters: number;
}

/** An account that holds no more than this never waits. */
export const LIGHT = Object.freeze({ bytes: 16 * KIB, operations: 8 });

/** An operation in flight takes up to about this much heap. */
export const OPERATION_BYTES = 4 * KIB;

/** The expected size of the disk reads in flight: for gets, for transactions, and for applies. */
export const READING_BYTES_MAX = 16 * MIB;

/** More bytes or operations in flight would only lengthen the queues. */
const BYTES_MAX = 64 * MIB;
const OPERATIONS_MAX = 32_768;
const WAITERS_MAX = 131_072;
const BUFFER_BYTES_MAX = 512 * MIB;
/** The smallest supported container. Below it, the budgets shrink no further. */
const MEMORY_BYTES_MIN = 512 * MIB;

/** @param memoryBytes of the worker, as `sizeForLimits` derives it from the memory budget and the heap */
export const admissionLimits = (memoryBytes: number = Number.POSITIVE_INFINITY): AdmissionLimits => {
  const sizeBytes = Math.max(memoryBytes, MEMORY_BYTES_MIN);
  const operations = Math.floor(sizeBytes / 32 / OPERATION_BYTES);
  const bytes = Math.floor((sizeBytes * 3) / 128);
  return {
    bytes: Math.min(bytes, BYTES_MAX),
    bufferBytes: Math.min(bytes, BUFFER_BYTES_MAX),
    operations: Math.min(operations, OPERATIONS_MAX),
    waiters: Math.min(2 * operations, WAITERS_MAX),
  };
};
