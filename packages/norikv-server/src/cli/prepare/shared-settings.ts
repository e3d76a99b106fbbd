// What the folder of an added node takes over from the existing folders.
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { parseConfigFile } from '../../config/yaml-file.js';
import { CONFIG, type Folder, readText } from './folder.js';
import { dropInsOf } from './folder-files.js';

export type Settings = Readonly<Record<string, unknown>>;

/** `norikv prepare` chooses these for each node. */
const MEMBERSHIP = /^(node-id|join|expect|initial-members)$/;
/** These describe one machine, even if the existing ones agree. */
const OF_MACHINE = /-(addr|advertise)$|^zone$/;

export interface SharedSettings {
  /** What the operator has changed alike in all folders. Undefined removes a setting. */
  readonly settings: Settings;
  /** The drop-ins of norikv.service that all folders have, by path. */
  readonly dropIns: Readonly<Record<string, string>>;
  /** The names of the operator's other changes. */
  readonly unshared: readonly string[];
}

/** The entries that all records have alike, and the names of the others. */
const compare = <T>(records: readonly Readonly<Record<string, T>>[]): [Record<string, T>, string[]] => {
  const names = [...new Set(records.flatMap(Object.keys))];
  const isShared = (name: string): boolean =>
    !OF_MACHINE.test(name) && records.every((each) => name in each && isDeepStrictEqual(each[name], records[0]![name]));
  const shared = names.filter(isShared).map((name) => [name, records[0]![name]]);
  return [Object.fromEntries(shared), names.filter((name) => !isShared(name))];
};

const readDropIns = async ({ dir }: Folder): Promise<Record<string, string>> => {
  const names = (await dropInsOf(dir)).filter((name) => name.startsWith('norikv.service.d/'));
  return Object.fromEntries(await Promise.all(names.map(async (name) => [name, await readText(join(dir, name))])));
};

/** @param initialOf the settings that a folder was created with */
export const sharedSettingsOf = async (
  folders: readonly Folder[],
  initialOf: (folder: Folder) => Settings,
): Promise<SharedSettings> => {
  const changesOf = (folder: Folder): Settings => {
    const { values } = parseConfigFile(join(folder.dir, CONFIG), folder.yaml);
    const initial = initialOf(folder);
    const isChanged = (name: string): boolean => !MEMBERSHIP.test(name) && values[name] !== initial[name];
    const names = Object.keys({ ...initial, ...values }).filter(isChanged);
    return Object.fromEntries(names.map((name) => [name, values[name]]));
  };
  const [settings, otherSettings] = compare(folders.map(changesOf));
  const [dropIns, otherDropIns] = compare(await Promise.all(folders.map(readDropIns)));
  return { settings, dropIns, unshared: [...otherSettings, ...otherDropIns] };
};

/** @param nodeIds of the added nodes */
export const describeSharing = ({ settings, dropIns, unshared }: SharedSettings, nodeIds: string): string[] => {
  const copied = Object.entries({ ...settings, ...dropIns }).map(([name, value]) =>
    value === undefined ? `no ${name}` : name,
  );
  const warning =
    `WARNING: Not copied to ${nodeIds}, because they differ between machines: ${unshared.join(', ')}. ` +
    'Set them before you deploy.';
  return [
    ...(copied.length > 0 ? [`Copied from the other nodes to ${nodeIds}: ${copied.join(', ')}.`] : []),
    ...(unshared.length > 0 ? [warning] : []),
  ];
};
