// Who a node is to an OpenTelemetry collector.

export const resourceOf = (nodeId: string, version: string): Readonly<Record<string, string>> => ({
  'service.name': 'norikv',
  'service.instance.id': nodeId,
  'service.version': version,
});
