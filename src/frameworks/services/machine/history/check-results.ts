/** Puts the latest results of an instance's checks, and the ports on which it listens, into words. */
import { checkResultText } from "../../../../core/model/check-result.ts";
import { type HealthCheck, usesHostNetwork } from "../../definitions/app.ts";
import { healthChecksOf } from "../../launch/checks.ts";
import { IMAGE_COMMAND } from "../../launch/image.ts";
import type { CheckResult, Notice } from "../../views.ts";
import type { Instance } from "../instances/instance-state.ts";

type Check = Partial<Pick<HealthCheck, "path" | "command">>;

/** Instances with other results than the first few are left to the list of instances. */
const MAX_NOTICES = 3;
const NEEDS_LOGIN = "Give the check a path that needs no login";
const IMAGE_REMEDY = "It is the HEALTHCHECK of the image. If that does not suit this service, override or disable it";
const HTTP_REMEDIES: ReadonlyMap<string, string> = new Map([
  ["400", "The program may reject the host name 127.0.0.1, which the check sends"],
  ["401", NEEDS_LOGIN],
  ["403", NEEDS_LOGIN],
  ["404", "Correct the check's path"],
]);
const COMMAND_REMEDIES: ReadonlyMap<string, string> = new Map([["127", "The check's program is missing from the host or the image"]]);

/** Leaves out the checks that have no result yet. */
export function checkResultsOf({ app, diagnosis, isHealthy, isCheckPassed, checkFailingSince }: Instance): CheckResult[] {
  const { primary, secondary } = healthChecksOf(app);
  // Before its first run, a `check` has the same status as one that could not connect.
  const hasPassed = isCheckPassed === true || (checkFailingSince === undefined ? undefined : false);
  const checkFailure = isCheckPassed === true ? undefined : diagnosis?.checkFailure;
  return [
    resultOf("health", primary, isHealthy, diagnosis?.healthFailure),
    resultOf(secondary ? "health" : "readiness", secondary ?? app.readinessChecks[0], hasPassed, checkFailure),
  ].filter((result) => result !== undefined);
}

export function checkNotices(running: readonly Instance[]): Notice[] {
  return [...noticesBy("wrong_port", running, wrongPortText), ...noticesBy("check_failing", running, failingCheckText)];
}

/** An agent of an earlier release reports no `failure`. */
function resultOf(
  kind: CheckResult["kind"],
  check: Check | undefined,
  hasPassed: boolean | undefined,
  failure: string = "",
): CheckResult | undefined {
  if (check === undefined || (hasPassed === undefined && failure === "")) return undefined;
  if (failure === "") return { kind, isPassing: hasPassed === true, result: checkResultText(check, hasPassed === true ? "passed" : "failed") };
  const remedies = check.command === undefined ? HTTP_REMEDIES : COMMAND_REMEDIES;
  return {
    kind,
    isPassing: false,
    result: checkResultText(check, failure),
    remedy: check.command === IMAGE_COMMAND ? IMAGE_REMEDY : remedies.get(failure),
  };
}

function noticesBy(code: Notice["code"], running: readonly Instance[], textOf: (instance: Instance) => string): Notice[] {
  const groups = [...Map.groupBy(running, textOf)].filter(([message]) => message !== "").slice(0, MAX_NOTICES);
  return groups.map(([message, instances]) => ({ code, message, indexes: instances.map(({ record }) => record.index) }));
}

/** Without a diagnosis from the agent, a notice would add nothing to the counts. */
function failingCheckText(instance: Instance): string {
  const failing = instance.diagnosis && checkResultsOf(instance).find(({ isPassing }) => !isPassing);
  if (failing === undefined) return "";
  const { kind, result, remedy } = failing;
  return `the ${kind} check ${instance.wasReady ? "fails" : "has not passed yet"}: ${result}${remedy === undefined ? "" : `. ${remedy}`}`;
}

function wrongPortText({ app, diagnosis }: Instance): string {
  const actual = diagnosis?.otherPorts.replaceAll(",", ", ");
  if (!actual) return "";
  const position = app.ports.findIndex(({ protocol }) => protocol !== "udp");
  const checked = app.healthChecks.find(({ port }) => port !== undefined)?.port;
  const declared = position < 0 ? checked : usesHostNetwork(app) ? undefined : app.ports[position]!.containerPort;
  return declared
    ? `the program listens on port ${actual}, but the definition names port ${declared}. Change one of them`
    : `the program listens on port ${actual}, not on the port that it was given. Make it listen on $PORT${position}`;
}
