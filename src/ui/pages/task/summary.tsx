/** A task's timeline and definition. */
import type { JSX } from "preact";
import type { TaskView } from "../../../wire/gen/mesarch/v1/operator.ts";
import { Tags, type Tone } from "../../components/badge.tsx";
import { Folded } from "../../components/folded.tsx";
import { Card, Facts } from "../../components/page.tsx";
import { TASK_STATES } from "../../components/task-state.tsx";
import { now } from "../../components/time.tsx";
import type { Json } from "../../data/client.ts";
import { amountsOf, resourceNames, valueText } from "../../data/resources.ts";
import {
  formatAmount,
  formatDuration,
  formatEnum,
  formatMeasured,
  formatTime,
} from "../../format.ts";
import { links } from "../../links.ts";
import { userCommand } from "./user-command.ts";

export type Task = Json<TaskView>;

interface Step {
  readonly title: string;
  readonly tone: Tone;
  /** Undefined if the registry has no time for it. */
  readonly atMs?: number | undefined;
}

export function stateOf(state: number): { readonly name: string; readonly tone: Tone } {
  const [name = `State ${state}`, found] =
    Object.entries(TASK_STATES).find(([, { number }]) => number === state) ?? [];
  return { name, tone: found?.tone ?? "neutral" };
}

function stepsOf({ record, shownState, finished }: Task): Step[] {
  const { calledMs, states = [] } = record!.times ?? {};
  const step = (state: number, atMs?: number): Step => ({
    title: formatEnum(stateOf(state).name, "TASK_"),
    tone: stateOf(state).tone,
    atMs,
  });
  // A health check repeats the state.
  const changes = states.filter(({ state }, index) => state !== states[index - 1]?.state);
  return [
    { title: "Launched by its framework", tone: "neutral", atMs: calledMs },
    ...changes.map(({ state, atMs }) => step(state, atMs || undefined)),
    ...(changes.at(-1)?.state === shownState ? [] : [step(shownState)]),
    ...(record!.kill !== undefined && !finished
      ? [{ title: "Kill requested", tone: "warn" as const }]
      : []),
  ];
}

function Timeline({ task }: { readonly task: Task }): JSX.Element {
  const steps = stepsOf(task);
  const lengthOf = (ms: number): string => (ms < 10_000 ? formatMeasured(ms) : formatDuration(ms));
  return (
    <ol class="task-timeline" aria-label="Timeline">
      {steps.map(({ title, tone, atMs }, index) => {
        const nextMs = steps[index + 1]?.atMs;
        const isCurrent = index === steps.length - 1 && !task.finished;
        return (
          <li class={`tone-${tone}`}>
            <div>
              <strong>{title}</strong>
              {atMs !== undefined && nextMs !== undefined && nextMs - atMs >= 1 && (
                <small>for {lengthOf(nextMs - atMs)}</small>
              )}
              {atMs !== undefined && isCurrent && (
                <small>for {formatDuration(now.value - atMs)} so far</small>
              )}
            </div>
            {atMs !== undefined && <span class="muted nowrap">{formatTime(atMs)}</span>}
          </li>
        );
      })}
    </ol>
  );
}

export function Summary({ task }: { readonly task: Task }): JSX.Element {
  const { launchId, frameworkId, agentId, role, info, status, traceparent } = task.record!;
  const { command = info?.executor?.command, container, resources = [], labels } = info ?? {};
  const tags = (values: readonly string[]): JSX.Element | false =>
    values.length > 0 && <Tags values={values} />;
  const code = (text: string | undefined): JSX.Element | undefined =>
    text ? <code>{text}</code> : undefined;
  const amounts = amountsOf(resources);
  const scalars = resourceNames(amounts).map(
    (name) => `${name} ${formatAmount(name, amounts[name]!)}`,
  );
  const others = resources
    .filter(({ scalar }) => scalar === undefined)
    .map((resource) => `${resource.name} ${valueText(resource)}`);
  const labelTags = tags(labels?.labels.map(({ key, value = "" }) => `${key}=${value}`) ?? []);
  const commandLine = command && userCommand(command);
  const addresses = status?.containerStatus?.networkInfos.flatMap(({ ipAddresses }) =>
    ipAddresses.flatMap(({ ipAddress }) => ipAddress ?? []),
  );
  return (
    <div class="columns">
      <Card title="Timeline">
        <Timeline task={task} />
      </Card>
      <Card title="Details">
        <Facts
          facts={[
            ["Task id", code(info?.taskId?.value)],
            [
              "Framework",
              <a href={links.framework(frameworkId)}>{task.frameworkName || frameworkId}</a>,
            ],
            ["Agent", <a href={links.agent(agentId)}>{task.agentHostname || agentId}</a>],
            ["Role", role],
            ["User", command?.user],
            ["Resources", tags([...scalars, ...others])],
            ["Image", code(container?.docker?.image ?? container?.mesos?.image?.docker?.name)],
            [
              "Command",
              commandLine && (
                <Folded>
                  <pre>{commandLine}</pre>
                </Folded>
              ),
            ],
            ["Addresses", tags(addresses ?? [])],
            ["Labels", labelTags && <Folded>{labelTags}</Folded>],
            ["Launch id", code(launchId)],
            ["Trace id", code(traceparent.split("-")[1])],
          ]}
        />
      </Card>
    </div>
  );
}
