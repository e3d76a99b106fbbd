// The OpenTelemetry resource attributes of a node.

export const resourceOf = (nodeId: string, version: string): Readonly<Record<string, string>> => ({
  'service.name': 'norikv',
  'service.instance.id': nodeId,
  'service.version': version,
});
