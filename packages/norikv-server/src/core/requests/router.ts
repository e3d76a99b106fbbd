import { hashTagOf, type KeyHasher } from 'norikv-protocol';
import { asGroupId, asShardId, type GroupId, type ShardId } from '../../domain/cluster/groups.js';

/** Maps a key to its shard, and a shard to its Raft group. */
export class Router {
  readonly #hasher: KeyHasher;
  readonly #groupOfShard: Readonly<Uint16Array>;
  /** The number of data groups, without the meta group. */
  readonly groupCount: number;

  constructor(hasher: KeyHasher, groupOfShard: Readonly<Uint16Array>) {
    this.#hasher = hasher;
    this.#groupOfShard = groupOfShard;
    this.groupCount = groupOfShard.reduce((most, group) => Math.max(most, group), 0);
  }

  shardOf(key: Uint8Array): ShardId {
    return asShardId(this.#hasher.shardOf(key, this.#groupOfShard.length));
  }

  groupOfShard(shard: ShardId): GroupId {
    return asGroupId(this.#groupOfShard[shard]!);
  }

  /** The group that replicates the key's shard. */
  groupOf(key: Uint8Array): GroupId {
    return this.groupCount === 1 ? asGroupId(1) : this.groupOfShard(this.shardOf(key));
  }

  /** The only group that can hold keys with this prefix, if the prefix contains a whole hash tag. */
  groupOfPrefix(prefix: Uint8Array): GroupId | undefined {
    return hashTagOf(prefix) === prefix ? undefined : this.groupOf(prefix);
  }
}
