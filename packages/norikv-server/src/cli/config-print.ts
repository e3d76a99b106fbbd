// norikv config print: the effective configuration and the source of each value.
import { Command } from 'commander';
import { addSettingOptions, loadNodeConfig } from './node-options.js';
import { formatTable, writeJson, writeOut } from './output.js';
import { sessionOptions } from './session.js';

export const configCommand = (): Command =>
  new Command('config').description('Inspect the node configuration').addCommand(printCommand());

const printCommand = (): Command =>
  addSettingOptions(new Command('print'))
    .description('Show the effective value and source of every setting')
    .action(async (flags: Readonly<Record<string, unknown>>, command: Command) => {
      const { output } = sessionOptions(command);
      const loaded = await loadNodeConfig(flags);
      const { configObject, configRows } = await import('../config/print.js');
      if (output === 'json') await writeJson(configObject(loaded));
      else if (output === 'table') await writeOut(formatTable([['SETTING', 'VALUE', 'FROM'], ...configRows(loaded)]));
      else await writeOut(formatTable(configRows(loaded)));
    });
