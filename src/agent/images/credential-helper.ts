/** Runs a Docker credential helper, such as `docker-credential-ecr-login`, that the agent's own configuration names. */
import { printable } from "../../util/base/printable.ts";
import { userEnvironment } from "../../util/programs/environment.ts";
import { ProgramError, runProgram } from "../../util/programs/run-program.ts";
import { accept, type Checked, refuse } from "../../core/model/checked.ts";
import type { Credentials, HelperCall } from "./docker-config.ts";

/** A helper may have to ask a cloud API, but must not wait for a person. */
const TIMEOUT_MS = 30_000;
const MAX_OUTPUT_BYTES = 64 * 1024;

/** The value is undefined if the helper has no credentials for the server. Never rejects. */
export async function runCredentialHelper({ name, server }: HelperCall, signal: AbortSignal): Promise<Checked<Credentials | undefined>> {
  const program = `docker-credential-${name}`;
  const options = { timeoutMs: TIMEOUT_MS, cwd: "/", env: userEnvironment(), input: server, maxOutputBytes: MAX_OUTPUT_BYTES, signal };
  // A helper may ask for a passphrase.
  const result = await runProgram(program, ["get"], { ...options, inForeground: true }).then(({ stdout }) => parseOutput(stdout), interpretFailure);
  return result.ok ? result : refuse(`the credential helper ${program} ${result.error}`);
}

function interpretFailure(error: NodeJS.ErrnoException): Checked<undefined> {
  if (!(error instanceof ProgramError)) return refuse(error.code === "ENOENT" ? "is not on the agent's PATH" : `failed: ${error.message}`);
  if (error.failure === "timeout") return refuse(`did not finish within ${TIMEOUT_MS / 1000} s`);
  if (error.failure === "outputLimit") return refuse(`failed: it printed more than ${MAX_OUTPUT_BYTES} bytes`);
  const { stdout, stderr } = error.output;
  // This message is part of the protocol.
  if (stdout.includes("credentials not found")) return accept(undefined);
  // Helpers report errors on stdout. JSON there may contain a secret.
  const report = stderr.trim() || (stdout.includes("{") ? "" : stdout.trim());
  return refuse(`failed: ${printable(report.split("\n").at(-1) || `status ${error.failure}`).slice(0, 200)}`);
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
