/** Reports what users do on this agent, such as an `exec`, for the history of changes. */
import { randomUUID } from "node:crypto";
import { ChangeReporter } from "../../api/change-reporter.ts";
import { reportToLeader } from "../../api/grpc/report-to-leader.ts";
import type { ReportChange } from "../../core/interfaces/server-security.ts";
import { identityCredentials } from "../../security/channel-credentials.ts";
import { backgroundClock } from "../../util/async/clock.ts";
import type { Assembly } from "./assembly.ts";

export function agentReporter({ options: { security, advertiseHost }, scope, log, agent }: Assembly): ReportChange {
  const credentials = security?.material && identityCredentials({ log, material: security.material, server: "master" });
  const reporter = new ChangeReporter({
    send: (report) => reportToLeader(agent.agent?.parts.links.addresses ?? [], report, credentials),
    newKey: randomUUID,
    clock: backgroundClock,
    log,
  });
  scope.defer(() => reporter[Symbol.dispose]());
  const launchOf = (id: string): string => {
    const tasks = agent.agent?.state.tasks;
    return tasks === undefined || tasks.has(id) ? id : (tasks.entries().find(([, { run }]) => run.id === id)?.[0] ?? id);
  };
  return (actor, change) => reporter.report(actor, { ...change, subject: advertiseHost, task: change.task && launchOf(change.task) });
}
