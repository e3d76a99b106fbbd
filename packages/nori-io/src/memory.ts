// `nori-io/memory`: an in-memory file system, which can simulate power failures for tests.
export type { Fault, FaultRule } from './memory/faults.js';
export { KeyStreamRecorder } from './memory/key-stream-recorder.js';
export { MemoryFileSystem, type MemoryFileSystemOptions, type MemoryStats } from './memory/memory-file-system.js';
export type { RandomSource } from './memory/memory-inode.js';
export type { MemoryOperation, OperationKind } from './memory/operations.js';
