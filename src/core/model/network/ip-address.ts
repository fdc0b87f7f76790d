/** Returns the version of an IP address without brackets, zone or prefix length, or undefined for any other text. */
export function ipVersion(text: string): 4 | 6 | undefined {
  if (/^(?:(?:0|[1-9]\d{0,2})\.){3}(?:0|[1-9]\d{0,2})$/.test(text)) return text.split(".").every((part) => Number(part) < 256) ? 4 : undefined;
  return /^[\da-f:.]{2,45}$/i.test(text) && URL.canParse(`http://[${text}]`) ? 6 : undefined;
}
