/** Runs a drill for the web UI, and streams its progress. Only a standby can: the leader is what the drill stops. */
import type { Identities } from "../../../core/interfaces/identities.ts";
import { type DrillOrder, leaderDrillKinds } from "../../../core/model/browser/drill-stream.ts";
import { MesarchError } from "../../../util/base/errors.ts";
import type { LeaderViews } from "../../master/leader-views.ts";
import { endSignal, type Exchange } from "../exchange.ts";
import { jsonBody } from "./operator-endpoint.ts";

export interface DrillRunner {
  /** The user that a drill and its canaries run as. */
  readonly user: string;
  /** Returns the drill's output. Throws if it cannot start. */
  start(order: Omit<DrillOrder, "ca">, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

export async function serveDrill(
  exchange: Exchange,
  views: LeaderViews,
  runner: DrillRunner | undefined,
  identities: Identities | undefined,
): Promise<void> {
  const kind = await readKind(exchange);
  exchange.releaseBody();
  // The leader checks each call of the drill again. This check keeps other callers from starting a process.
  views.admit(exchange.caller, kind === "handover" ? "stepDown" : "drill");
  if (runner === undefined) throw new MesarchError("conflict", "this master cannot run drills", { remedy: "Use mesarch drill run." });
  const { leading, masters } = views.view;
  if (leading) throw new MesarchError("conflict", "the leader cannot run a drill against itself", { remedy: "Send the request to a standby." });
  const caller = callerOf(exchange);
  exchange.claimStream();
  const signal = endSignal(exchange);
  // Only the drill's process gets this token. It exits when this response closes, as it does at the end of the session.
  const frameworkToken = exchange.caller.session && (await identities?.createDrillToken(exchange.caller, runner.user));
  const output = runner.start({ kind, masters: masters.map(({ address }) => address), caller, frameworkToken }, signal);
  await exchange.respondWithStream({ "Content-Type": "application/x-ndjson", "X-Accel-Buffering": "no" }, output);
}

async function readKind(exchange: Exchange): Promise<DrillOrder["kind"]> {
  const text = (await jsonBody(exchange)).toString();
  let given: unknown;
  try {
    given = (JSON.parse(text) as { readonly kind?: unknown } | null)?.kind;
  } catch {
    throw new MesarchError("invalid", "the body is not valid JSON");
  }
  const kind = leaderDrillKinds.find((each) => each === given);
  if (kind === undefined) throw new MesarchError("invalid", `kind must be one of ${leaderDrillKinds.join(", ")}`);
  return kind;
}

function callerOf(exchange: Exchange): DrillOrder["caller"] {
  const { caller } = exchange;
  if (caller.kind === undefined || caller.kind === "anybody") return undefined;
  const authorization = exchange.header("authorization");
  if (authorization === undefined) {
    throw new MesarchError("invalid", "a master cannot run a drill with a caller's certificate", {
      remedy: "Log in with mesarch ui, or use mesarch drill run.",
    });
  }
  return { principal: caller.principal, authorization };
}
