import { Encoder } from '@msgpack/msgpack';
import type { Message, StreamReply, StreamRequest } from '../core/messages.js';
import { SwimError } from '../errors.js';
import { type Sealer, unwrap, wrap } from './envelope.js';
import { CLUSTER_BYTES_MAX, MESSAGES_PER_PACKET_MAX } from './limits.js';
import { type AnyMessage, fieldsOf, readMessage, readReply, readRequest } from './message-codec.js';
import { MsgpackReader } from './msgpack-reader.js';

/** Encodes and decodes packets and frames. A payload is an array of the cluster name followed by the messages. */
export class PacketCodec {
  readonly #cluster: string;
  readonly #sealer: Sealer | undefined;
  readonly #encoder = new Encoder();

  /** @param cluster packets with another cluster name are rejected */
  constructor(cluster: string, sealer?: Sealer) {
    this.#cluster = cluster;
    this.#sealer = sealer;
  }

  /** @param realm the tag of a datagram; empty for none */
  encode(messages: readonly AnyMessage[], realm = ''): Uint8Array {
    const cluster = realm === '' ? this.#cluster : `${this.#cluster}/${realm}`;
    return wrap(this.#encoder.encodeSharedRef([cluster, ...messages.map(fieldsOf)]), this.#sealer);
  }

  /** @throws SwimError, see {@link unwrap} */
  decodePacket(bytes: Uint8Array): Message[] {
    return this.#decode(bytes, readMessage).messages;
  }

  /** As {@link PacketCodec.decodePacket}, but also accepts a datagram that is tagged with a realm. */
  decodeTaggedPacket(bytes: Uint8Array): { readonly messages: Message[]; readonly realm: string } {
    return this.#decode(bytes, readMessage, 'tag-allowed');
  }

  /** @throws SwimError, see {@link unwrap} */
  decodeRequest(bytes: Uint8Array): StreamRequest {
    return only(this.#decode(bytes, readRequest).messages);
  }

  /** @throws SwimError, see {@link unwrap} */
  decodeReply(bytes: Uint8Array): StreamReply {
    return only(this.#decode(bytes, readReply).messages);
  }

  #decode<T>(
    bytes: Uint8Array,
    read: (reader: MsgpackReader) => T,
    tag: 'tag-allowed' | 'no-tag' = 'no-tag',
  ): { messages: T[]; realm: string } {
    const reader = new MsgpackReader(unwrap(bytes, this.#sealer));
    const count = reader.array(MESSAGES_PER_PACKET_MAX + 1) - 1;
    if (count < 1) throw reader.bad('a message');
    const cluster = reader.text(CLUSTER_BYTES_MAX);
    const isTagged = tag === 'tag-allowed' && cluster.startsWith(`${this.#cluster}/`);
    if (cluster !== this.#cluster && !isTagged) {
      throw new SwimError('SWIM_OTHER_CLUSTER', `The packet belongs to cluster ${JSON.stringify(cluster)}.`);
    }
    const messages: T[] = [];
    for (let i = 0; i < count; i++) messages.push(read(reader));
    reader.end();
    return { messages, realm: cluster.slice(this.#cluster.length + 1) };
  }
}

function only<T>(messages: readonly T[]): T {
  if (messages.length !== 1) throw new SwimError('SWIM_BAD_PACKET', 'A frame must hold exactly one message.');
  return messages[0]!;
}
