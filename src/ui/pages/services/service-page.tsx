/** One service: its problems, URLs and rollout, and its instances, logs, events, versions and definition. */
import type { JSX } from "preact";
import { wordsText } from "../../../core/model/command-text.ts";
import type { ServiceReport } from "../../../frameworks/services/api/pages.ts";
import { Tags } from "../../components/badge.tsx";
import { Folded } from "../../components/folded.tsx";
import { FrameworkState } from "../../components/framework-state.tsx";
import { HealthBadge } from "../../components/health.tsx";
import { Card, Facts, Page, Stat, Tabs, useTab } from "../../components/page.tsx";
import { Loaded } from "../../components/states.tsx";
import { Time } from "../../components/time.tsx";
import { pathSegment, readFramework } from "../../data/framework-api.ts";
import { useLive } from "../../data/use-live.ts";
import { formatAmount, formatCount, formatNumber } from "../../format.ts";
import { pageUrl } from "../../links.ts";
import { AutoscalingStat } from "./autoscaling.tsx";
import { CanaryCard } from "./canary.tsx";
import { Instances } from "./instances.tsx";
import { Restart, RollBack, Scale, SuspendOrResume } from "./service-actions.tsx";
import { ServiceErrors } from "./service-errors.tsx";
import { ServiceEvents } from "./service-events.tsx";
import { ServiceLogs } from "./service-logs.tsx";
import { Problems } from "./service-problems.tsx";
import { ServiceRoutes } from "./service-routes.tsx";
import { ServiceUsage } from "./service-usage.tsx";
import { ServiceVolumes } from "./service-volumes.tsx";
import { Versions } from "./versions.tsx";
import "./services.css";

type Props = { readonly service: ServiceReport };

const TABS = {
  instances: "Instances",
  usage: "Usage",
  logs: "Logs",
  errors: "Errors",
  events: "Events",
  versions: "Versions",
  definition: "Definition",
} as const;

export function ServicePage({ id }: { readonly id: string }): JSX.Element {
  const loaded = useLive(
    (signal) =>
      readFramework<ServiceReport>("services", `pages/services/${pathSegment(id)}`, signal),
    [id],
    { everyMs: 2_000 },
  );
  const { data } = loaded;
  const actions = data && (
    <>
      <SuspendOrResume service={data} />
      <Restart service={data} />
      <RollBack service={data} />
      <Scale service={data} />
    </>
  );
  return (
    <Page
      title={`/${id}`}
      parent={{ title: "Services", href: pageUrl(["services"]) }}
      badges={data && <HealthBadge {...data} />}
      description={data?.health?.reason}
      actions={actions}
    >
      <FrameworkState name="services" live={loaded}>
        {(live) => <Loaded live={live}>{(service) => <Details service={service} />}</Loaded>}
      </FrameworkState>
    </Page>
  );
}

function Details({ service }: Props): JSX.Element {
  const { app, counts, status, lastFailure, version, owner } = service;
  const desired = service.desired ?? app.instances;
  const tab = useTab(TABS);
  return (
    <>
      <Problems service={service} />
      <div class="stats">
        <Stat label="Ready" value={`${formatNumber(counts.ready)} of ${formatNumber(desired)}`}>
          {counts.unreachable > 0
            ? `${formatNumber(counts.unreachable)} unreachable`
            : `${formatNumber(counts.running)} running`}
          {service.ended !== undefined && `, ${formatNumber(service.ended)} ended with status 0`}
          {app.everyHost && ", one on every host"}
        </Stat>
        <AutoscalingStat service={service} />
        <Stat label="Restarts" value={formatNumber(service.restarts ?? 0)}>
          {lastFailure && (
            <span>
              Last: <Time ms={lastFailure.at} />
            </span>
          )}
        </Stat>
        <Stat label="Each instance" value={formatAmount("mem", app.mem)}>
          and {formatCount(app.cpus, "CPU")}
        </Stat>
        <Stat label="Changed" value={<Time ms={Date.parse(version)} />}>
          {owner.principal !== "" && `Owned by ${owner.principal}`}
        </Stat>
      </div>
      {service.routes && <ServiceRoutes routes={service.routes} />}
      <ServiceVolumes service={service} />
      {service.canary && <CanaryCard service={service} />}
      {status === "deploying" && desired > 0 && !service.canary && <Rollout service={service} />}
      <Tabs tabs={TABS} />
      {tab === "instances" && <Instances service={service} />}
      {tab === "usage" && <ServiceUsage service={service} />}
      {tab === "logs" && <ServiceLogs service={service} />}
      {tab === "errors" && <ServiceErrors id={service.id} />}
      {tab === "events" && <ServiceEvents id={service.id} />}
      {tab === "versions" && <Versions service={service} />}
      {tab === "definition" && <Definition service={service} />}
    </>
  );
}

function Rollout({ service }: Props): JSX.Element {
  const { app, counts, instances, runVersion, version, rollout } = service;
  const desired = service.desired ?? app.instances;
  const active = instances.filter(({ phase }) => phase !== "ended");
  const current = active.filter((instance) => instance.runVersion === runVersion);
  const starting = current.filter(
    ({ phase, isReady, stopReason, hostState }) =>
      phase !== "waiting" && !isReady && !stopReason && !hostState,
  ).length;
  const parts = [
    { tone: "good", title: "up to date", count: counts.updated },
    { tone: "info", title: "starting", count: starting },
    { tone: "warn", title: "not launched yet", count: desired - counts.updated - starting },
    {
      tone: "neutral",
      title: "to be stopped",
      count: active.filter((each) => each.runVersion !== runVersion || each.stopReason).length,
    },
  ].filter(({ count }) => count > 0);
  const width = (count: number): string => `${(100 * count) / Math.max(1, desired)}%`;
  const started = (
    <span class="muted">
      Started <Time ms={Date.parse(version)} />
      {rollout?.deadlineAt !== undefined && (
        <>
          {" "}
          · Deadline for progress: <Time ms={rollout.deadlineAt} />
        </>
      )}
    </span>
  );
  // Autoscaling adds instances without a deployment.
  const isGrowing = app.autoscale !== undefined && service.deploymentId === undefined;
  return (
    <Card
      title={
        isGrowing
          ? "Scaling up"
          : rollout?.state === "rolling_back"
            ? "Rollback in progress"
            : "Rollout in progress"
      }
      aside={!isGrowing && started}
    >
      <p>
        <strong>
          {formatNumber(counts.updated)} of {formatCount(desired, "instance")}
        </strong>{" "}
        ready at the current version
      </p>
      <div class="bar rollout-bar" aria-hidden="true">
        {counts.updated > 0 && <span class="tone-good" style={{ width: width(counts.updated) }} />}
        {starting > 0 && <span class="tone-info" style={{ width: width(starting) }} />}
      </div>
      <div class="row">
        {parts.map(({ tone, title, count }) => (
          <span key={tone} class={`badge tone-${tone}`}>
            {formatNumber(count)} {title}
          </span>
        ))}
      </div>
    </Card>
  );
}

function Definition({ service: { app } }: Props): JSX.Element {
  const tags = (values: readonly string[]): JSX.Element | false =>
    values.length > 0 && <Tags values={values} />;
  const step = app.releaseStep?.cmd ?? wordsText(app.releaseStep?.args ?? []);
  const command = app.cmd ?? wordsText(app.args ?? []);
  const labels = tags(Object.entries(app.labels).map(([name, value]) => `${name}=${value}`));
  return (
    <Card>
      <Facts
        facts={[
          [
            "Command",
            command && (
              <Folded>
                <pre>{command}</pre>
              </Folded>
            ),
          ],
          ["Image", app.container?.docker?.image],
          ["User", app.user],
          ["Role", app.role],
          [
            "Health checks",
            tags(
              app.healthChecks.map(
                ({ protocol, path, command: check }) => `${protocol} ${path ?? check?.value ?? ""}`,
              ),
            ),
          ],
          [
            "Release step",
            step && (
              <Folded>
                <pre>{step}</pre>
              </Folded>
            ),
          ],
          ["Secrets", tags(Object.values(app.secrets).map(({ source }) => source))],
          ["Volumes from", app.volumesFrom],
          ["Dependencies", tags(app.dependencies)],
          ["Labels", labels && <Folded>{labels}</Folded>],
        ]}
      />
      <details>
        <summary>All fields</summary>
        <pre>{JSON.stringify(app, undefined, 2)}</pre>
      </details>
    </Card>
  );
}
