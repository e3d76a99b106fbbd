/** State in shared memory, so that a change applies to all node threads at once, including paused ones. */
export interface SharedState {
  /** One element: the offset of every node's wall clock. */
  readonly aheadMs: BigInt64Array;
  /** Per node: 1 while it is paused. */
  readonly paused: Int32Array;
  /** Per node: 1 from the start of its thread until that exits. */
  readonly running: Int32Array;
  /** Per node: its side of the partition. */
  readonly sides: Int32Array;
}

export const newSharedState = (nodes: number): SharedState => ({
  aheadMs: new BigInt64Array(new SharedArrayBuffer(8)),
  paused: new Int32Array(new SharedArrayBuffer(4 * nodes)),
  running: new Int32Array(new SharedArrayBuffer(4 * nodes)),
  sides: new Int32Array(new SharedArrayBuffer(4 * nodes)),
});
