// norikv config: the effective configuration with the source of each value, and whether a node could start with it.
import { Command } from 'commander';
import { addSettingOptions, loadNodeConfig, loadStartConfig } from './node-options.js';
import { formatTable, writeJson, writeOut, writeResult } from './output.js';
import { outputFormatOf } from './session.js';

export const configCommand = (): Command =>
  new Command('config')
    .description('Inspect the node configuration')
    .addCommand(printCommand())
    .addCommand(checkCommand());

const checkCommand = (): Command =>
  addSettingOptions(new Command('check'))
    .description('Check that a node could start with these settings, as this user; it changes nothing')
    .option('--running', 'the node runs now, so its ports may be in use')
    .action(async (flags: Readonly<Record<string, unknown>>, command: Command) => {
      const output = outputFormatOf(command);
      const { config } = await loadStartConfig(flags);
      const { checkStart } = await import('../adapters/restart/start-check.js');
      await checkStart(config, flags.running === true);
      const { nodeId } = config;
      await writeResult(output, { json: { nodeId }, table: { NODE: nodeId }, plain: `OK node ${nodeId} could start` });
    });

const printCommand = (): Command =>
  addSettingOptions(new Command('print'))
    .description('Show the effective value and source of every setting')
    .action(async (flags: Readonly<Record<string, unknown>>, command: Command) => {
      const output = outputFormatOf(command);
      const loaded = await loadNodeConfig(flags);
      const { configObject, configRows } = await import('../config/print.js');
      if (output === 'json') await writeJson(configObject(loaded));
      else if (output === 'table') await writeOut(formatTable([['SETTING', 'VALUE', 'FROM'], ...configRows(loaded)]));
      else await writeOut(formatTable(configRows(loaded)));
    });
