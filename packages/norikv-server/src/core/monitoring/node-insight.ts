// Temporary re-export.
import type { HealthInput } from './health-input.js';
import { NodeMonitor } from './node-monitor.js';
import type { Totals } from './sample-history.js';

export class NodeInsight extends NodeMonitor {
  readonly note = this.record;

  look(input: Omit<HealthInput, 'isDiskFull'>, totals: Totals): void {
    this.sample({ ...input, isDiskFull: input.refusals.some((reason) => /disk.* full/.test(reason)) }, totals);
  }
}
