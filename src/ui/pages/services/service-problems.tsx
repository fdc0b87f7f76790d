/** Shows the problems of a service: the failure of its rollout, step or instance, why it is waiting, and its notices. */
import type { JSX } from "preact";
import { isWarning } from "../../../core/model/problems/notices.ts";
import { instanceName } from "../../../core/model/task-name.ts";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import type { StepView, Waiting } from "../../../frameworks/services/views.ts";
import { Notice, type Tone } from "../../components/badge.tsx";
import { Card } from "../../components/page.tsx";
import { Time } from "../../components/time.tsx";
import { formatCount } from "../../format.ts";
import { links } from "../../links.ts";
import { LastOutput } from "../task/last-output.tsx";

type Props = { readonly service: ServiceReport };

const WAITS: Readonly<Record<Waiting["code"], string>> = {
  dependency: "A dependency is not ready",
  holder: "The service that has its volumes is not running",
  backoff: "Launches are delayed after failures",
  offers: "Waiting for an offer",
  volume: "A volume is not available",
};

const STEPS: Readonly<Record<StepView["state"], readonly [Tone, string]>> = {
  waiting: ["warn", "is waiting"],
  starting: ["info", "is starting"],
  running: ["info", "is running"],
  succeeded: ["good", "has succeeded"],
  failed: ["bad", "has failed"],
  unknown: ["bad", "has an unknown outcome"],
};

export function Problems({ service }: Props): JSX.Element {
  const { id, releaseStep, isStep, notices = [] } = service;
  const hasFailure = isFailureCurrent(service);
  // A backoff is shown with its failure, so that the page does not jump at each attempt.
  const waiting = service.waiting.filter(({ code }) => code !== "backoff" || !hasFailure);
  return (
    <>
      {releaseStep && (isStep || releaseStep.state !== "succeeded") && <Step step={releaseStep} />}
      {hasFailure && <LastFailure service={service} />}
      {waiting.length > 0 && <WhyWaiting waiting={waiting} />}
      {notices.map(({ code, message, indexes }) => (
        <Notice
          key={message}
          tone={isWarning({ code }) ? "warn" : "info"}
          title={subjectOf(id, indexes)}
        >
          <p class="sentence">{message}</p>
        </Notice>
      ))}
    </>
  );
}

function subjectOf(id: string, indexes: readonly number[]): string {
  if (indexes.length === 0) return id;
  return indexes.length === 1
    ? instanceName(id, indexes[0]!)
    : formatCount(indexes.length, "instance");
}

function isFailureCurrent({
  lastFailure,
  health,
  status,
  rollout,
  runVersion,
  unstable,
}: ServiceReport): boolean {
  if (lastFailure === undefined) return false;
  if (health === undefined) return status !== "running" && status !== "suspended";
  if (rollout !== undefined && lastFailure.version >= (rollout.failure?.runVersion ?? runVersion))
    return true;
  return health.state !== "healthy" && unstable.restarting.length > 0;
}

function LastFailure({ service: { id, lastFailure, waiting } }: Props): JSX.Element {
  const { index, isStep, host, message, remedy, at, taskId } = lastFailure!;
  const subject = isStep === true ? "The release step" : instanceName(id, index);
  const until = waiting.find(({ code }) => code === "backoff")?.until;
  return (
    <Notice
      tone="bad"
      title={`${subject} ${host === "" ? "could not be launched" : `failed on ${host}`}`}
    >
      <p>{message}</p>
      {remedy !== undefined && <p>{remedy}</p>}
      <p class="row">
        <Time ms={at} />
        {host !== "" && <a href={links.task(taskId)}>See its task</a>}
        {until !== undefined && (
          <span>
            Next attempt: <Time ms={until} />
          </span>
        )}
      </p>
      {host !== "" && <LastOutput taskId={taskId} />}
    </Notice>
  );
}

function Step({
  step: { state, message, taskId, host },
}: {
  readonly step: StepView;
}): JSX.Element {
  const [tone, text] = STEPS[state];
  return (
    <Notice tone={tone} title={`The release step ${text}`}>
      <p class="row">
        {message} {host !== "" && <a href={links.task(taskId, { tab: "logs" })}>Read its output</a>}
      </p>
      {tone === "bad" && host !== "" && <LastOutput taskId={taskId} />}
    </Notice>
  );
}

/** Only `causes` show that no agent fits. Without them, the launch may just be pending. */
function titleOf({ code, indexes, causes }: Pick<Waiting, "code" | "indexes" | "causes">): string {
  const title = causes === undefined ? WAITS[code] : "No agent fits";
  return indexes.length === 0 ? title : `${title} (${formatCount(indexes.length, "instance")})`;
}

function WhyWaiting({ waiting }: { readonly waiting: readonly Waiting[] }): JSX.Element {
  return (
    <Card title="Why is this waiting?">
      {waiting.map(({ code, message, remedy, indexes, until, causes }) => (
        <Notice tone="warn" title={titleOf({ code, indexes, causes })}>
          <p class="sentence">{message}</p>
          {remedy !== undefined && <p>{remedy}</p>}
          {until !== undefined && (
            <p>
              Next attempt: <Time ms={until} />
            </p>
          )}
        </Notice>
      ))}
    </Card>
  );
}
