// A TypeScript program that compiles to CommonJS. It opens a database in the given directory.
import { Lsm, type LsmOptions } from 'nori-lsm';
import { NoriLevel } from 'nori-lsm/abstract-level';
import { NoriClient, type NoriClientOptions } from 'norikv-client';
import { LIMITS } from 'norikv-protocol';

export const connect = (options: NoriClientOptions): Promise<NoriClient> => NoriClient.connect(options);
export const level = (dir: string) => new NoriLevel<string, { name: string }>(dir, { valueEncoding: 'json' });

const main = async (options: LsmOptions): Promise<void> => {
  const db = await Lsm.open(options);
  await db.put('key', 'value');
  await db.flush();
  const value = await db.get('key');
  console.log(new TextDecoder().decode(value), LIMITS.keyBytesMin);
  await db.close();
};

void main({ dir: process.argv[2]! });
