/** Return what texts call a port: the name that an admin gave, or its address. A WWN has colons, as on a switch. */
export function portName(port: string, given?: string | null): string {
  return given || port.replace(/\b0x([0-9a-f]{16})\b/g, (_, digits: string) => digits.replace(/..(?!$)/g, "$&:"));
}
