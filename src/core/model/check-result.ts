import { pathWithoutSecrets } from "../../util/base/redaction.ts";

/** Names a check with its result, such as `GET /health: 404`. `result` is "passed", "failed", or the value of `HEALTH_FAILURE_LABEL`. */
export function checkResultText({ path, command }: { readonly path?: string | undefined; readonly command?: unknown }, result: string): string {
  if (command !== undefined) return `command: ${Number.isInteger(Number(result)) ? "exit status " : ""}${result}`;
  return `${path === undefined ? "TCP" : `GET ${pathWithoutSecrets(path)}`}: ${result}`;
}
