/** Runs a Docker credential helper, such as `docker-credential-ecr-login`, that the agent's own configuration names. */
import { execFile } from "node:child_process";
import { printable } from "../../util/base/printable.ts";
import { withoutSettings } from "../../util/base/without-settings.ts";
import { accept, type Checked, refuse } from "../../core/model/checked.ts";
import type { Credentials, HelperCall } from "./docker-config.ts";

/** A helper may have to ask a cloud API, but must not wait for a person. */
const TIMEOUT_MS = 30_000;
const MAX_OUTPUT_BYTES = 64 * 1024;

/** The value is undefined if the helper has no credentials for the server. Never rejects. */
export function runCredentialHelper({ name, server }: HelperCall, signal: AbortSignal): Promise<Checked<Credentials | undefined>> {
  const program = `docker-credential-${name}`;
  const env = withoutSettings(process.env, "MESARCH_", "OTEL_");
  const options = { cwd: "/", env, signal, timeout: TIMEOUT_MS, killSignal: "SIGKILL", maxBuffer: MAX_OUTPUT_BYTES } as const;
  return new Promise((resolve) => {
    const failed = (reason: string): void => resolve(refuse(`the credential helper ${program} ${reason}`));
    const helper = execFile(program, ["get"], options, (error, stdout, stderr) => {
      if (error === null) {
        const parsed = parseOutput(stdout);
        return parsed.ok ? resolve(parsed) : failed(parsed.error);
      }
      if (error.code === "ENOENT") return failed("is not on the agent's PATH");
      if (error.killed === true) return failed(`did not finish within ${TIMEOUT_MS / 1000} s`);
      // This message is part of the protocol.
      if (stdout.includes("credentials not found")) return resolve(accept(undefined));
      // Helpers report errors on stdout. JSON there may contain a secret.
      const report = stderr.trim() || (stdout.includes("{") ? "" : stdout.trim());
      failed(`failed: ${printable(report.split("\n").at(-1) || `status ${error.code ?? error.signal}`).slice(0, 200)}`);
    });
    // A helper may exit without reading its input.
    helper.stdin?.on("error", () => {}).end(server);
  });
}

function parseOutput(stdout: string): Checked<Credentials | undefined> {
  try {
    const { Username: username = "", Secret: secret } = JSON.parse(stdout) as Readonly<Record<string, unknown>>;
    if (secret === "") return accept(undefined);
    if (typeof username === "string" && typeof secret === "string")
      return accept(username === "<token>" ? { kind: "identity", token: secret } : { kind: "password", username, password: secret });
  } catch {
    // The parser's message is dropped, because it quotes the secret text.
  }
  return refuse("did not print JSON with Username and Secret");
}
