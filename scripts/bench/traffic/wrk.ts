/** Runs wrk on a host. */
import type { IsolatedHost } from "../../../test/support/hosts/isolated-hosts.ts";

export const RUN_SECONDS = 2;

/** Makes wrk send the method in its first argument, and end its output with a `Result`. */
const SCRIPT = `function init(args)
  wrk.method = args[1]
  if wrk.method == "POST" then wrk.body = string.rep("x", 100) end
end

function done(summary)
  local errors = 0
  for _, count in pairs(summary.errors) do errors = errors + count end
  print(string.format('{"requests": %d, "rate": %f, "microsPerRequest": %f, "errors": %d}', summary.requests, summary.requests * 1e6 / summary.duration, summary.duration / math.max(1, summary.requests), errors))
end`;

export interface Result {
  readonly requests: number;
  readonly rate: number;
  /** With one connection, this is the mean latency. wrk's own percentiles include estimates of the requests that a stall has prevented. */
  readonly microsPerRequest: number;
  readonly errors: number;
}

export interface Load {
  readonly page: string;
  readonly connections: number;
  /** Default: GET. */
  readonly method?: "GET" | "POST";
}

export async function installWrk(host: IsolatedHost): Promise<void> {
  await host.provide("wrk");
  host.write("/root/report.lua", SCRIPT);
}

/** `command` is wrk's command line up to the server's origin. Rejects if a request fails. */
export async function runWrk(host: IsolatedHost, command: string, { page, connections, method = "GET" }: Load): Promise<Result> {
  const options = `--threads 1 --connections ${connections} --duration ${RUN_SECONDS} --timeout 30 --script report.lua`;
  const output = await host.sh(`${command}${page} ${options} -- ${method}`);
  const result = JSON.parse(output.split("\n").at(-1)!) as Result;
  if (result.errors > 0 || result.rate === 0) throw new Error(`requests failed (${command}):\n${output}`);
  return result;
}
