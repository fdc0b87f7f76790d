/** `mesarch drill serve`: runs one round of a drill for a master, on behalf of a user of the web UI. */
import { objectives, type DrillReport } from "../../core/model/drill-report.ts";
import type { DrillLine, DrillOrder } from "../../core/model/browser/drill-stream.ts";
import type { TlsMaterial } from "../../core/interfaces/server-security.ts";
import { ApiClient } from "../../sdk/delegation/api-client.ts";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import { identityCredentials, tokenCredentials } from "../../security/channel-credentials.ts";
import { errorChain, MesarchError } from "../../util/base/errors.ts";
import { UsageError } from "../config/usage-error.ts";
import { type Io, stopSignal } from "../io.ts";
import { enrollFramework } from "../security/framework-identity.ts";
import { RECOVERY_MS } from "./application.ts";
import { storeInCluster } from "./cluster-reports.ts";
import { runDrill } from "./drill.ts";
import { newId } from "./reports.ts";

const CANARIES = 10;
const ROLE = "*";
const TIMEOUT_MS = 30_000;

/** Reads a `DrillOrder` from the first line of standard input, and writes `DrillLine`s. The end of the input stops the drill. */
export async function serveDrill(io: Io): Promise<void> {
  const write = (line: DrillLine): void => void io.stdout.write(Buffer.from(`${JSON.stringify(line)}\n`));
  const input = io.stdin.read()[Symbol.asyncIterator]();
  const order = await readOrder(input);
  const closed = new AbortController();
  const onClosed = (): void => closed.abort(new MesarchError("cancelled", "the drill was stopped"));
  input.next().then(onClosed, onClosed);
  using stop = stopSignal(io);
  try {
    write({ report: await run(order, (note) => write({ note }), AbortSignal.any([stop.signal, closed.signal])) });
  } catch (error) {
    const remedy = error instanceof MesarchError ? error.remedy : undefined;
    write({ error: `${errorChain(error).join(": ")}${remedy === undefined ? "" : `. ${remedy}`}` });
  }
}

async function readOrder(input: AsyncIterator<Uint8Array>): Promise<DrillOrder> {
  const chunks: Uint8Array[] = [];
  for (let chunk = await input.next(); chunk.done !== true; chunk = await input.next()) {
    chunks.push(chunk.value);
    if (chunk.value.includes(0x0a)) return JSON.parse(Buffer.concat(chunks).toString()) as DrillOrder;
  }
  throw new UsageError("this command is for masters; use mesarch drill run");
}

async function run(
  { kind, masters, caller, frameworkToken, ca }: DrillOrder,
  note: (line: string) => void,
  signal: AbortSignal,
): Promise<DrillReport> {
  // The canaries' framework has the caller's principal. Its certificate also reads their output, as agents accept no token.
  let framework: TlsMaterial | undefined;
  const material = (): TlsMaterial | undefined => framework;
  const secured = caller && {
    credentials: tokenCredentials(ca ?? "", caller.authorization),
    agentCredentials: identityCredentials({ material, server: "agent" }),
  };
  using operator = new OperatorClient({ masters, timeoutMs: TIMEOUT_MS, ...secured });
  if (caller !== undefined) framework = await enrollFramework(operator, caller.principal, { masters, role: ROLE }, frameworkToken);
  const credentials = caller && identityCredentials({ material, server: "master" });
  const settings = { rounds: 1, canaries: CANARIES, role: ROLE, agent: undefined, objectiveMs: objectives[kind], timeoutMs: TIMEOUT_MS };
  const bearer = caller && { token: caller.authorization.replace(/^Bearer +/i, ""), ca: ca ?? "" };
  const api = new ApiClient({ name: "services", operator, bearer, timeoutMs: TIMEOUT_MS });
  const application = { api, recovery: { ms: RECOVERY_MS, longestMs: RECOVERY_MS } };
  const runner = { run_by: caller?.principal || "anonymous", run_from: "web UI" };
  const report = await runDrill({
    ...settings,
    application,
    runner,
    kind,
    id: newId(kind, new Date()),
    masters,
    credentials,
    operator,
    note,
    signal,
  });
  note(await storeInCluster(operator, report, signal));
  return report;
}
