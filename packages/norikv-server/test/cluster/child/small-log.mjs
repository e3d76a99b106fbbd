// Lowers the log's limit of 4 GiB, which no setting changes. Load it with --import.
import { WalStorage } from 'nori-raft/wal-storage';

const open = WalStorage.open;
WalStorage.open = (options) => open({ ...options, keptBytesMax: 2 * 2 ** 20 });
