// The libraries' functions, constructors and methods that have no options of a user, by their owner. A call with options
// needs a row in library-options.test.ts instead. Not checked are the methods that implement a port, such as those of
// `noopMeter` and `setTimer`, and `selectFileSystem`, which reads two of a library's options.
export const WITHOUT_OPTIONS = {
  io: `builtinModule codecFor compressWithSize decompressWithSize correctByte crc32c cipherInPlace baseFileSystem
    encryptedFileSystem withCorrectedHeaders keyIdInHeader fileKey rekeyFile requireKeys generateEncryptionKey
    Keyring keyMissing selectFileSystem readU32LE readU64LE writeU32LE writeU64LE isBytes isTaken waitForLock
    parentOf syncParents ReadThreads readVarint VarintCursor varintSize writeVarint closeZlibGate useZlibGate
    KeyStreamRecorder`,
  'io.Keyring': 'from find require reveal toCloneable',
  'io.ReadThreads': 'accepts read stop',
  'io.KeyStreamRecorder': 'wrap',
  'io.MemoryFileSystem': `crash kill inject stats open openSync readdir mkdir stat rename unlink rmdir link syncDir
    freeBytes lock`,
  lsm: 'KeyedStore Keyspace Lsm workerExecutor WriteBatch whileLocked',
  'lsm.KeyedStore': 'getCachedLastWrite openCursor openKeyCursor damage',
  'lsm.Lsm': `openChecked keyspaces whenWritable durableMarks sampleExpiries expiringRanges retainedBytes flush
    releaseMemory buildKeyFiles verify bytesByKey stats close`,
  'lsm.WriteBatch': 'clear',
  observe: `InstanceMeter RecordingMeter formatTraceparent parseTraceparent withLabels
    otlpFromEnvironment collectProcessMetrics prefersOpenMetrics setTimeout clearTimeout setImmediate
    nextTick now monotonic`,
  'observe.InstanceMeter': 'event close',
  'observe.MetricRegistry': 'event onCollect snapshot read',
  'observe.RecordingMeter': 'event value count',
  'observe.OtlpMetricsExporter': 'flush stop',
  raft: `MemoryStorage MemoryTransport OutcomeSession encodeRequest
    MultiRaft WalStorage withTrustAnchors RaftNode`,
  'raft.MemoryStorage': `initialState firstIndex lastIndex term entries snapshot store setHardState append
    applySnapshot createSnapshot compact`,
  'raft.MemoryTransport': 'listen disconnect send deliver',
  'raft.RaftCore': `termAt entries forLagging heldBy prefetch tick heartbeat skipTicks resumeLeader resumeFollower
    activityOf step propose proposeMany proposeAlone storedAlone proposeConfChange applyConfChange
    readIndex leaseRead suspendLeases transferLeader abdicate campaign forgetLeader suspectLeader
    reportUnreachable retrySnapshots holdCommits releaseCommits resumeAppends sendCommit
    reportSnapshot hasReady ready appendDone applyDone limitApplying rewindApplying
    hasUnappliedConfChange adoptCommitted skipApplyingTo lastCommitted status
    setRandomizedElectionTicks`,
  'raft.OutcomeSession': 'request',
  'raft.MultiRaft': `removeGroup group prefetch leases whenAppended storedGroup stats peerLag replicaCopies
    setLeaderEligible stalledPeers giveWay handOver close`,
  'raft.MemoryNodeNetwork': 'transport disconnect reconnect',
  'raft.WalStorage': `log write createGroup removeGroup compact reserve reserveForPins reservation dropKept shrink
    freeSpace limitSegments carryEarly stalledMs stats verify close`,
  'raft.TcpTransport': 'start setPeers send cork queuedBytes receivedBytes reachable pauseReading resumeReading close',
  'raft.RaftNode': 'status on off',
  'sstable.BlockCache': `pin insertKeyBlock removeKeyBlocks admits admitsScanned insertBlock insert forget
    removeAll clear stats`,
  sstable: `copyOut placeAlike hashKey KeyHash KeyFile ValueRead isDeviceError salvageTable
    SSTableReader SSTableWriter`,
  'sstable.KeyFile': 'findBlock block verify close',
  'sstable.ValueRead': 'add run',
  'sstable.SSTableReader': `getValue getString get getExpected mayContain approximateOffset scrub dump stats close
    closeSync`,
  'sstable.SSTableWriter': 'add addFrom drain finish finishSync abandon',
  'swim.SwimCore': 'entries entry counts view record step',
  swim: 'Swim PacketCodec InvariantChecker SimulatedNetwork seededRandom',
  'swim.Swim': 'inspect leave members view isAlive events broadcast setMetadata rotateKey setKeys stats close',
  'swim.PacketCodec': 'encode decodePacket decodeTaggedPacket decodeRequest decodeReply',
  'swim.InvariantChecker': 'disagreement',
  'swim.SimulatedNetwork': 'cut mend isCut datagram streamDelayMs',
  'swim.Simulation': `core isRunning isPaused idOf addressOf numberOf observe runsOf run runUntil after start join
    kill pause stall partition input broadcast`,
  testkit: `EventHeap FaultLink FaultProxy historyLines registerEvent freePort Rng roundsFromEnv seedFromEnv
    bridgeLinks chainLinks oneWayLinks ringLinks splitLinks VirtualNet sleep Wires`,
  'testkit.EventHeap': 'push pop clear',
  'testkit.FaultLink': 'reset heal carry',
  'testkit.FaultProxy': 'link close',
  'testkit.Rng': 'uint32 next int range pick chance bytes shuffle fork',
  'testkit.SimulatedDisk': `write sync rename remove syncDirectory read readDurable names stallUntil endStall heal
    failNext complete abandon crash`,
  'testkit.SimulatedNetwork': 'setQuality setLinkQuality cut healLinks heal isCut send',
  'testkit.VirtualClock': `now monotonic setTimer nextTurn jumpWallTime skip advance advanceAsync runUntilIdle
    runUntilIdleAsync`,
  'testkit.VirtualNet': 'noteHttp2Traffic needsTurn of block lose lossOf unblock isUp end reset',
  'testkit.Wires': 'send hold lift limit segmentBytes stall release renew reset end',
  wal: 'payloadPosition Wal',
  'wal.Wal': 'sync readSync beginSegment bytesByKey stats close',
};
