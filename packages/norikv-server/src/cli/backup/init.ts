// `norikv backup init`.
import { Command } from 'commander';
import { CommandFailure, EXIT } from '../failure.js';
import { writeResult } from '../output.js';
import { outputFormatOf } from '../session.js';
import { openNewDestination } from './destination.js';

export const initDestinationCommand = (): Command =>
  new Command('init')
    .description('Create a destination for backups, once (exit code 8 if it exists)')
    .argument('<DEST>', 'empty or new directory, or s3://BUCKET/PREFIX')
    .action(async (destination: string, _flags: unknown, command: Command) => {
      const format = outputFormatOf(command);
      const store = await openNewDestination(destination);
      const { initializeDestination } = await import('../../backup/repository/initialized-store.js');
      const { location } = store;
      if (!(await initializeDestination(store))) {
        const message = `${location} is a backup destination already. Nothing was changed.`;
        throw new CommandFailure('ALREADY_EXISTS', message, EXIT.rejected);
      }
      await writeResult(format, {
        json: { destination: location },
        table: { DESTINATION: location },
        plain: `OK created the backup destination ${location}`,
      });
    });
